# Adds the changes for arm64 to those of rocksdb.cmake.
include(${CMAKE_CURRENT_LIST_DIR}/rocksdb.cmake)

# RocksDB's own CRC32C chooses its instructions at run time here. Its files are compiled alone, so
# that all others form the same groups as on x86-64. In other groups, private names could collide.
set_source_files_properties(util/crc32c.cc util/crc32c_arm64.cc
    PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
