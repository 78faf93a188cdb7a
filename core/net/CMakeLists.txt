aspen_module(net aspen_rt aspen_crypto PkgConfig::quic ${WSLAY_LIBRARY} ${HTTP_PARSER_LIBRARY})
