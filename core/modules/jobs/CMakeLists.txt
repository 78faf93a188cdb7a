aspen_module(jobs aspen_coord aspen_blob)
