aspen_module(module aspen_net aspen_kv aspen_release)
