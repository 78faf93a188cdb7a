aspen_module(base fmt::fmt PkgConfig::sodium PkgConfig::isal)
