# Changes RocksDB's own build for xtask/setup.sh. CMake includes this file before it lists the sources.

# Tools and features that Quorate does not use. RocksDB's C interface names some of them, but the
# linker drops those functions. To use one of these features, remove it from the list.
file(GLOB_RECURSE unused
    db/experimental.cc db/repair.cc db_stress_tool/*.cc table/sst_file_dumper.cc
    test_util/testutil.cc test_util/transaction_test_util.cc tools/*.cc
    utilities/backup/*.cc utilities/blob_db/*.cc utilities/cache_dump_load*.cc utilities/debug.cc
    utilities/fault_injection_*.cc utilities/leveldb_options/*.cc
    utilities/option_change_migration/*.cc utilities/persistent_cache/*.cc
    utilities/secondary_index/*.cc utilities/simulator_cache/*.cc utilities/sorted_run_builder/*.cc
    utilities/transactions/*.cc)
# Compactions need this file.
list(FILTER unused EXCLUDE REGEX "/snapshot_checker.cc$")
set_source_files_properties(${unused} PROPERTIES HEADER_FILE_ONLY ON)

if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
    set_source_files_properties(util/crc32c.cc PROPERTIES HEADER_FILE_ONLY ON)
    set(own_crc32c ${CMAKE_CURRENT_LIST_DIR}/rocksdb-crc32c.cc)
    set_source_files_properties(${own_crc32c} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    cmake_language(DEFER CALL target_sources rocksdb PRIVATE ${own_crc32c})
endif()
