aspen_module(plugin aspen_module aspen_group)
