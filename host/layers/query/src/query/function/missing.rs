//! StarRocks' functions that the engine lacks. A call of one is not supported, but no mistake.

/// Whole names, separated by blanks.
const NAMES: &str = "\
    acos add_months aes_decrypt aes_encrypt all_match any_match append_trailing_char_if_absent \
    asin assert_true atan atan2 bitand bitnot bitor bitxor bool_or cardinality conv convert_tz \
    corr cos cot count_if crc32_hash current_group current_warehouse date_slice date_trunc \
    dayofweek_iso distinct_map_keys e element_at fmod format_bytes from_base64 from_binary \
    from_days from_unixtime_ms grouping grouping_id histogram host_name ilike intersect_count \
    is_role_in_session isnotnull log makedate map max_by md5 md5sum min_by money_format \
    murmur_hash3_32 named_struct ndv negative next_day null_or_empty parse_json parse_url pmod \
    positive previous_day radians random retention row sec_to_time session_id sha2 sin sm3 \
    split square std str2date str_to_date str_to_map strleft strright struct tan time_format \
    time_slice time_to_sec timediff tokenize transform transform_keys transform_values uuid \
    uuid_numeric week week_iso weekofyear window_funnel";
/// The beginnings of the names in a family of functions.
const FAMILIES: &str = "\
    approx_ array_ arrays_ bit_shift_ bitmap_ covar_ days_ ds_ get_json_ hll_ hours_ json_ \
    map_ microseconds_ milliseconds_ minutes_ months_ multi_distinct_ ngram_ percentile_ \
    quarters_ regexp_ seconds_ st_ stddev to_ var_ variance weeks_ xx_hash years_";

/// Returns whether StarRocks has a function with this lower-case name, which the engine lacks.
pub(in crate::query) fn is_missing(name: &str) -> bool {
    NAMES.split(' ').any(|known| known == name)
        || FAMILIES.split(' ').any(|family| name.starts_with(family))
}
