# A replica that is restored reads a backup.
aspen_module(kv_service aspen_group aspen_module aspen_coord aspen_backup nlohmann_json::nlohmann_json)
