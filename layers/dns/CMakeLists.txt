aspen_layer(FAST)
aspen_layer_fuzzer(dns_packet_fuzz.cpp answer.cpp name.cpp packet.cpp record.cpp tokens.cpp zone.cpp zone_file.cpp)
aspen_layer_fuzzer(dns_zone_file_fuzz.cpp name.cpp record.cpp tokens.cpp zone_file.cpp)
