aspen_module(monitor aspen_mesh aspen_revocation)
target_compile_definitions(aspen_monitor PRIVATE ASPEN_VERSION="${PROJECT_VERSION}")
