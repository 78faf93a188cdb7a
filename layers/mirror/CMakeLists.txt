find_package(PkgConfig REQUIRED)
pkg_check_modules(mirror_libraries REQUIRED IMPORTED_TARGET libsodium)
aspen_layer(FAST PkgConfig::mirror_libraries)
aspen_layer_fuzzer(mirror_message_fuzz.cpp message.cpp)
