aspen_module(node aspen_backup)
