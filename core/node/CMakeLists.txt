aspen_module(node aspen_backup aspen_mesh aspen_rpc aspen_channel)
