aspen_module(backup aspen_kv_service)
