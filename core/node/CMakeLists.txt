aspen_module(node aspen_backup aspen_mesh aspen_channel)
