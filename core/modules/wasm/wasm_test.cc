// What needs no Wasmtime. cross_lang_tests/live/test_wasm.py runs guests.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/modules/wasm/binary.h"
#include "core/modules/wasm/catalog.h"
#include "core/modules/wasm/grant.h"

namespace aspen::wasm {
namespace {

using namespace std::string_literals;
using testing::HasSubstr;

const Bytes kHeader = "\0asm\1\0\0\0"s;
const Bytes kMemorySection = "\5\3\1\0\1"s;
const Bytes kGlobalSection = "\6\6\1\x7f\1\x41\0\x0b"s;
const Bytes kCodeSection = "\x0a\1\0"s;
const Bytes kStateExports = "\x0c"s + "aspen:memory\2\0\x0e"s + "aspen:global:0\3\0"s;

Bytes exposed(const Bytes& binary) {
  return expose_state(binary, read_outline(binary).value());
}

TEST(WasmBinary, StateIsAddedToTheExports) {
  const Bytes before = kHeader + kMemorySection + kGlobalSection;
  const Bytes padded = "\7\x88\0\x81\0\3run\0\0"s;
  EXPECT_THAT(read_outline(before + padded)->functions, testing::ElementsAre("run"));
  EXPECT_EQ(exposed(before + padded + kCodeSection),
            before + "\7\x27\3\3run\0\0"s + kStateExports + kCodeSection);
}

TEST(WasmBinary, AMissingExportSectionIsAddedInItsPlace) {
  const Bytes before = kHeader + kMemorySection + kGlobalSection;
  EXPECT_EQ(exposed(before + kCodeSection), before + "\7\x21\2" + kStateExports + kCodeSection);
  EXPECT_EQ(exposed(before), before + "\7\x21\2" + kStateExports);
}

TEST(WasmBinary, FaultsAreNamed) {
  EXPECT_THAT(read_outline("\0asm\x0d\0\1\0"s).error().message, HasSubstr("component"));
  EXPECT_THAT(read_outline(kHeader + "\7\5\xff\xff\xff\xff\x0f").error().message, HasSubstr("at byte 8"));
  EXPECT_THAT(read_outline(kHeader + "\6\2\xff\x7f").error().message, HasSubstr("16383 globals"));
  EXPECT_THAT(read_outline(kHeader + "\x0a\x85\x80\x20\1\x81\x80\x20" + Bytes(kFunctionBytesMax + 1, '\0'))
                  .error()
                  .message,
              HasSubstr("function 0 of the module is 524289 bytes"));
  EXPECT_EQ(read_outline(kHeader + Bytes(kModuleBytesMax, '\0')).error().code, Code::LIMIT_EXCEEDED);
}

TEST(WasmBinary, NeighbouringDataSegmentsAreMerged) {
  const auto section = [](size_t count, const Bytes& body) {
    return "\x0b"s + static_cast<char>(body.size() + 1) + static_cast<char>(count) + body;
  };
  Bytes apart, data = "x", placeholders;
  for (char address = 2; address < 36; address += 2) apart += "\0\x41"s + address + "\x0b\1x";
  for (int i = 0; i < 16; ++i) data += "\0x"s, placeholders += "\1\0"s;
  const Bytes joined = "\0\x41\2\x0b\x21"s + data, passive = "\1\1p", far = "\0\x41\x80\x80\1\x0b\1y"s;
  EXPECT_EQ(merge_data(kHeader + section(18, far + apart)), kHeader + section(2, joined + far));
  const Bytes counted = kHeader + "\x0c\1\x12";
  EXPECT_EQ(merge_data(counted + section(18, apart + passive)),
            counted + section(18, joined + placeholders + passive));
  // It overlaps, its address is negative, or its address is a global.
  for (const Bytes& last : {"\0\x41\3\x0b\2yz"s, "\0\x41\x7f\x0b\1y"s, "\0\x23\0\x0b\1y"s})
    EXPECT_EQ(merge_data(kHeader + section(18, apart + last)), kHeader + section(18, apart + last));
}

TEST(WasmCatalog, ALaunchIsStoredInARowThatAnEarlierReleaseCanRead) {
  Deployment service{"wasm", Role::service, "ab", {}, {"add"}};
  service.launch = {{"", ".e"}, {"A=b"}, {"/data:rw"}};
  const Bytes row = encode_deployment(service);
  EXPECT_TRUE(decode_deployment(row).value().same_as(service));
  EXPECT_EQ(decode_deployment(row).value().methods, service.methods);
  EXPECT_EQ(codec::decode<Deployment>(row, "row").value().pool, "");
  service.launch.args[0].assign(253, 'x');
  EXPECT_TRUE(check_row(service));
  service.launch.args[0] += 'x';
  EXPECT_FALSE(check_row(service));
}

TEST(WasmCatalog, AVersionedKindIsReadableButInNoPoolOfAnEarlierRelease) {
  const Deployment plain{"wasm", Role::daemon, "ab"};
  EXPECT_EQ(encode_deployment(plain), codec::encode(plain));
  for (const auto& [version, portable] : {std::pair(0U, true), {UINT32_MAX, false}, {2U, true}}) {
    Deployment kind = plain;
    kind.version = version;
    kind.portable = portable;
    const Bytes row = encode_deployment(kind);
    EXPECT_TRUE(decode_deployment(row).value().same_as(kind));
    EXPECT_EQ(codec::decode<Deployment>(row, "row").value().pool, "");
  }
  for (const char* version : {"", "02", "2x", "4294967296"})
    EXPECT_FALSE(
        decode_deployment(codec::encode(Deployment{"", Role::daemon, "ab", {}, {"p", version, "image"}})));
}

TEST(WasmCatalog, AModuleWithRecentImportsIsInNoPoolOfAnEarlierRelease) {
  const auto imports_recent = [](const Bytes& from, const Bytes& name) {
    const auto sized = [](const Bytes& bytes) { return static_cast<char>(bytes.size()) + bytes; };
    const Bytes entries =
        "\2" + sized("aspen") + sized("log") + "\0\0"s + sized(from) + sized(name) + "\0\0"s;
    return read_outline(kHeader + "\2" + sized(entries)).value().recent_imports;
  };
  EXPECT_FALSE(imports_recent("aspen", "exit"));
  EXPECT_TRUE(imports_recent("aspen", "range"));
  EXPECT_TRUE(imports_recent("wasi_snapshot_preview1", "random_get"));

  Deployment kind{"wasm", Role::daemon, "ab"};
  kind.recent_imports = true;
  EXPECT_TRUE(decode_deployment(encode_deployment(kind)).value().same_as(kind));
  EXPECT_EQ(codec::decode<Deployment>(encode_deployment(kind), "row").value().pool, "");
}

TEST(WasmGrant, ItOnlyNarrows) {
  const Grant ceiling = parse_grant({{"kv-read:a/", "publish"}, 1 << 20, kFuelMax, 2, kSecond}).value();
  const auto narrowed = [&](const Terms& terms) { return narrow(parse_grant(terms).value(), ceiling, "it"); };
  EXPECT_EQ(narrowed({}).value(), (Grant{{}, 1 << 20, kFuelDefault, 0, kSecond}));
  const Grant child = narrowed({.allow = {"kv-read:a/b/", "publish:x"}}).value();
  EXPECT_TRUE(require(child, crypto::Permission::kv_read, "a/b/c"));
  EXPECT_FALSE(require(child, crypto::Permission::kv_read, "a/c"));
  EXPECT_FALSE(require(child, crypto::Permission::kv_write, "a/b/c"));
  for (const Terms& wider :
       {Terms{.allow = {"kv-read:a"}}, Terms{.allow = {"kv-write:a/"}}, Terms{.memory_bytes = 2 << 20},
        Terms{.children = 3}, Terms{.time_limit = 2 * kSecond}})
    EXPECT_EQ(narrowed(wider).error().code, Code::PERMISSION_DENIED);
  EXPECT_THAT(parse_grant({{"admin"}}).error().message, HasSubstr("cannot use the permission admin"));
  EXPECT_FALSE(parse_grant({{"kv-read:a/@store=s"}}));
  EXPECT_FALSE(allows(ceiling, crypto::Permission::publish, "a@store=s"));
}

}  // namespace
}  // namespace aspen::wasm
