aspen_module(plugin aspen_module)
