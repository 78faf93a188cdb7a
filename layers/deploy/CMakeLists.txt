aspen_layer(PkgConfig::sodium)
