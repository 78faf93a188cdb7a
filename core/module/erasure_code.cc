#include "core/module/erasure_code.h"

#include <isa-l/erasure_code.h>

#include <charconv>
#include <vector>

#include "core/base/assert.h"
#include "core/base/utf8.h"

namespace aspen::module {
namespace {

constexpr size_t kTableBytes = 32;  // that ISA-L expands each coefficient to

// Node.js exports another function named gf_mul, which the dynamic linker gives to ISA-L in place of its own.
// So this file avoids what calls it: ISA-L's matrix inversion, and its encoding of less than one vector.
constexpr size_t kVectorBytes = 64;

uint8_t field_product(uint8_t a, uint8_t b) {
  unsigned product = 0;
  for (unsigned term = a; b != 0; b >>= 1, term = (term << 1) ^ ((term >> 7) * 0x11d))
    product ^= (b & 1) * term;
  return static_cast<uint8_t>(product);
}

// Gauss-Jordan elimination. Requires: `matrix` has an inverse.
std::vector<uint8_t> inverse_of(std::vector<uint8_t> matrix, size_t size) {
  std::vector<uint8_t> inverse(matrix.size());
  for (size_t i = 0; i < size; ++i) inverse[(i * size) + i] = 1;
  const auto add_row = [&](size_t to, size_t from, uint8_t factor) {
    for (std::vector<uint8_t>* side : {&matrix, &inverse}) {
      for (size_t i = 0; i < size; ++i)
        (*side)[(to * size) + i] ^= field_product(factor, (*side)[(from * size) + i]);
    }
  };
  for (size_t pivot = 0; pivot < size; ++pivot) {
    const uint8_t& diagonal = matrix[(pivot * size) + pivot];
    for (size_t row = pivot + 1; diagonal == 0 && row < size; ++row) add_row(pivot, row, 1);
    ASPEN_ASSERT(diagonal != 0);
    add_row(pivot, pivot, gf_inv(diagonal) ^ 1);  // divides the row by it
    for (size_t row = 0; row < size; ++row) {
      if (row != pivot) add_row(row, pivot, matrix[(row * size) + pivot]);
    }
  }
  return inverse;
}

// 0 unless all of `text` is a small number.
uint32_t small_number(std::string_view text) {
  uint8_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? number : 0;
}

// A row of k coefficients for each shard; the first k rows are the identity.
std::vector<uint8_t> generator_of(const ErasureCode& code) {
  std::vector<uint8_t> matrix(size_t{code.shards()} * code.data);
  gf_gen_cauchy1_matrix(matrix.data(), static_cast<int>(code.shards()), static_cast<int>(code.data));
  return matrix;
}

// ISA-L takes its inputs without const.
uint8_t* input_of(const char* bytes) {
  return reinterpret_cast<uint8_t*>(const_cast<char*>(bytes));
}

// Writes the sum of the inputs, each multiplied by its coefficient in `row`.
void combine(uint8_t* row, std::vector<uint8_t*>& inputs, size_t length, char* out) {
  if (length < kVectorBytes) {
    for (size_t at = 0; at < length; ++at) {
      uint8_t sum = 0;
      for (size_t i = 0; i < inputs.size(); ++i) sum ^= field_product(row[i], inputs[i][at]);
      out[at] = static_cast<char>(sum);
    }
    return;
  }
  const auto count = static_cast<int>(inputs.size());
  std::vector<uint8_t> tables(kTableBytes * inputs.size());
  ec_init_tables(count, 1, row, tables.data());
  auto* output = reinterpret_cast<uint8_t*>(out);
  ec_encode_data(static_cast<int>(length), count, 1, tables.data(), inputs.data(), &output);
}

}  // namespace

Result<ErasureCode> ErasureCode::parse(std::string_view text) {
  if (const size_t plus = text.find('+'); plus != std::string_view::npos) {
    const ErasureCode code{small_number(text.substr(0, plus)), small_number(text.substr(plus + 1))};
    if (code.valid()) return code;
  }
  return fail(Code::INVALID_ARGUMENT,
              "{} is not an erasure code; write it like 4+2: at least 2 data shards, 1 to {} parity shards, "
              "and at most {} in all",
              quoted(text, 32), kParityMax, kShardsMax);
}

std::string ErasureCode::text() const {
  return fmt::format("{}+{}", data, parity);
}

std::string ErasureCode::file(std::string_view name, uint32_t number) const {
  return fmt::format("{}.{}.{}", name, text(), number);
}

std::optional<ErasureCode::File> ErasureCode::parse_file(std::string_view file) {
  const size_t last = file.rfind('.');
  const size_t first = file.substr(0, last).rfind('.');
  if (first == std::string_view::npos) return std::nullopt;
  const Result<ErasureCode> code = parse(file.substr(first + 1, last - first - 1));
  const uint32_t number = small_number(file.substr(last + 1));
  const std::string_view name = file.substr(0, first);
  if (!code || number >= code->shards() || code->file(name, number) != file) return std::nullopt;
  return File{std::string(name), *code, number};
}

Bytes ErasureCode::piece(BytesView chunk, uint32_t number) const {
  ASPEN_ASSERT(valid() && number < shards() && !chunk.empty());
  const size_t length = piece_bytes(chunk.size());
  Bytes out;
  if (number < data) out = chunk.substr(std::min(number * length, chunk.size()), length);
  out.resize(length);
  if (number < data) return out;
  const size_t whole = chunk.size() / length;
  Bytes padded(chunk.substr(whole * length));
  padded.resize((data - whole) * length);
  std::vector<uint8_t*> inputs(data);
  for (size_t i = 0; i < data; ++i)
    inputs[i] = input_of(i < whole ? &chunk[i * length] : &padded[(i - whole) * length]);
  combine(&generator_of(*this)[size_t{number} * data], inputs, length, out.data());
  return out;
}

Result<Bytes> ErasureCode::join(const std::map<uint32_t, Bytes>& pieces, size_t size) const {
  ASPEN_ASSERT(valid());
  const size_t length = piece_bytes(size);
  const auto fits = [&](const auto& one) { return one.first < shards() && one.second.size() == length; };
  if (pieces.size() != data || !std::ranges::all_of(pieces, fits))
    return fail(Code::CORRUPT, "the code {} needs {} pieces of {} bytes", text(), data, length);
  const std::vector<uint8_t> generator = generator_of(*this);
  std::vector<uint8_t> rows;
  std::vector<uint8_t*> inputs;
  for (const auto& [number, bytes] : pieces) {
    const uint8_t* row = &generator[size_t{number} * data];
    rows.insert(rows.end(), row, row + data);
    inputs.push_back(input_of(bytes.data()));
  }
  std::vector<uint8_t> inverse = inverse_of(std::move(rows), data);
  Bytes chunk(length * data, '\0');
  for (uint32_t i = 0; i < data; ++i) {
    if (const auto known = pieces.find(i); known != pieces.end()) {
      known->second.copy(&chunk[i * length], length);
    } else {
      combine(&inverse[size_t{i} * data], inputs, length, &chunk[i * length]);
    }
  }
  chunk.resize(size);
  return chunk;
}

}  // namespace aspen::module
