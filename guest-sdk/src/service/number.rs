//! Reads the numbers of JSON exactly. The library would round them to floats first.

/// The number of digits of the largest integer.
const DIGITS_MAX: usize = 20;

/// Returns the value of a number such as `7.0` or `1e13`, if it is whole and no integer type is too
/// small for it by far.
pub(super) fn whole(text: &str) -> Option<i128> {
    let (sign, text) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (before, after) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let all = [before, after].concat();
    if all.is_empty() || !all.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let exponent: i64 = exponent.parse::<i32>().ok()?.into();
    let digits = all.trim_matches('0');
    if digits.is_empty() {
        return Some(0);
    }
    let last_zeros = all.len() - all.trim_end_matches('0').len();
    let zeros = u32::try_from(exponent + last_zeros as i64 - after.len() as i64).ok()?;
    let fits = digits.len().saturating_add(zeros as usize) <= DIGITS_MAX;
    fits.then(|| Some(sign * digits.parse::<i128>().ok()? * 10i128.pow(zeros)))?
}

#[cfg(test)]
mod tests {
    use super::whole;

    #[test]
    fn a_number_is_whole_by_its_digits_and_not_by_its_float() {
        let exact = ["7.0", "1e13", "-12.50E+1", "0e-400", "9007199254740993.0", "1200e-2"];
        let values = [7, 10_000_000_000_000, -125, 0, 9_007_199_254_740_993, 12];
        assert_eq!(exact.map(whole), values.map(Some));
        for text in ["1e-400", "1.5", "4503599627370497.5", "1e21", "1e99999999999", "", "e1", "x"]
        {
            assert_eq!(whole(text), None, "{text}");
        }
    }
}
