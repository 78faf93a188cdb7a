// Lists and removes the objects that steps change, whatever their kind and whoever made them. Both need
// `admin`; capi/api/admin.toml documents them.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/modules/admin/types.h"

namespace aspen::admin {

rt::Task<Result<std::vector<ObjectInfo>>> list_objects(rt::Cx& cx, const module::Context& context,
                                                       std::string prefix, std::string after_kind,
                                                       std::string after_name);
rt::Task<Result<>> erase_object(rt::Cx& cx, const module::Context& context, std::string kind,
                                std::string name);

}  // namespace aspen::admin
