aspen_module(net aspen_rt aspen_crypto PkgConfig::gnutls TEST_LINKS aspen_ngtcp2 aspen_wslay)
target_link_libraries(aspen_net PRIVATE aspen_ngtcp2 aspen_wslay Boost::headers)
