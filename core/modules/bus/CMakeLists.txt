aspen_module(bus aspen_eventlog nlohmann_json::nlohmann_json PkgConfig::sodium ${CMAKE_DL_LIBS})
aspen_optional_header(aspen_bus hiredis/hiredis.h)
aspen_optional_header(aspen_bus nats/nats.h)
