aspen_layer(FAST)
set(parsers field.cpp location.cpp name.cpp record.cpp service_parameters.cpp tokens.cpp zone_file.cpp)
aspen_layer_fuzzer(dns_packet_fuzz.cpp answer.cpp packet.cpp zone.cpp ${parsers})
aspen_layer_fuzzer(dns_zone_file_fuzz.cpp ${parsers})
