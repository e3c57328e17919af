// Takes the place of RocksDB's util/crc32c.cc on x86-64. RocksDB chooses at compile time between the
// instruction for CRC32C, which some virtual processors lack, and slow software. This file chooses
// at run time, so one program runs on every processor.

#include <cpuid.h>
#include <nmmintrin.h>

#include <cstring>

#include "util/crc32c.h"

#define Extend ExtendInSoftware
#include "util/crc32c.cc"
#undef Extend

namespace ROCKSDB_NAMESPACE::crc32c {

static bool HasInstruction() {
  unsigned eax, ebx, ecx, edx;
  return __get_cpuid(1, &eax, &ebx, &ecx, &edx) && (ecx & bit_SSE4_2);
}

__attribute__((target("sse4.2"))) static uint32_t ExtendByInstruction(uint32_t crc, const char* data,
                                                                      size_t size) {
  uint64_t state = ~crc;
  for (; size >= sizeof(uint64_t); data += sizeof(uint64_t), size -= sizeof(uint64_t)) {
    uint64_t word;
    std::memcpy(&word, data, sizeof word);
    state = _mm_crc32_u64(state, word);
  }
  for (; size > 0; ++data, --size) state = _mm_crc32_u8(static_cast<uint32_t>(state), *data);
  return ~static_cast<uint32_t>(state);
}

uint32_t Extend(uint32_t crc, const char* data, size_t size) {
  static const bool has_instruction = HasInstruction();
  return has_instruction ? ExtendByInstruction(crc, data, size) : ExtendInSoftware(crc, data, size);
}

}  // namespace ROCKSDB_NAMESPACE::crc32c
