aspen_module(relay aspen_mesh)
