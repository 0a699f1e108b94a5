use serde_json::json;
use walrus_schema::{Format::Json, Parsed};

use super::rejection;

fn schema(pattern: &str) -> Parsed {
    Parsed::new(Json, &json!({ "pattern": pattern }).to_string(), &[]).expect("a schema")
}

fn verdict(pattern: &str, text: &str) -> String {
    rejection(&schema(pattern), &json!(text).to_string())
}

/// Each case has a pattern, a text that matches, and one that does not.
fn check(cases: &[(&str, &str, &str)]) {
    for (plain, matching, other) in cases {
        // The back-reference changes nothing, but it selects the other method of matching.
        let backtracking = format!("(?:{plain})(?<empty>)\\k<empty>");
        for pattern in [plain, backtracking.as_str()] {
            assert_eq!(schema(pattern).unchecked, [""; 0], "{pattern}");
            assert_eq!(verdict(pattern, matching), "", "{pattern}");
            assert!(verdict(pattern, other).starts_with("it does not match"), "{pattern}");
        }
    }
}

#[test]
fn classes_and_anchors_mean_what_ecma_262_says() {
    check(&[
        (r"^\d$", "7", "٧"),
        (r"^\w$", "_", "é"),
        (r"^\s+$", "\u{feff}\u{a0}\u{2003}\u{b}", "\u{85}"),
        (r"^.$", "😀", "\u{2028}"),
        (r"^a$", "a", "a\n"),
        (r"\bis\b", "éis", "this"),
        (r"^[^]$|[]", "\n", "ab"),
        (r"^[c-fa-d\D][\b]\cJ\0$", "e\u{8}\n\0", "1\u{8}\n\0"),
        (r"^\uD83D\uDE00\u{1F600}\x41$", "😀😀A", "😀A"),
        (r"^\p{Lu}\P{Letter}\p{Script=Greek}\p{Emoji}[\p{Nd}x]$", "É1λ😀٧", "é1λ😀٧"),
        (r"^(?:a|bc){2,3}?x*y+$", "abcy", "abcaay"),
    ]);
}

#[test]
fn the_lenient_forms_of_annex_b_are_accepted() {
    check(&[
        (r"^[\w-.]+$", "a-b.c", "a,b"),
        (r"^\${[a-z]+}$", "${a}", "$a"),
        (r"^[^[\]]+$", "a", "[a"),
        (r"^\<a\>\-\_$", "<a>-_", "a-_"),
        (r"^a{,2}]$", "a{,2}]", "aa]"),
        (r"^\101\8\c1\xZ$", "A8\\c1xZ", "A"),
        (r"^[a&&b~~]$", "&", "c"),
    ]);
}

#[test]
fn common_forms_of_other_languages_keep_their_meaning() {
    check(&[
        (r"(?i)^[a-c]é$", "BÉ", "dé"),
        (r"^(?i:a)b(?s:.)$", "Ab\n", "AB\n"),
        (r"(?m)^b$", "a\nb\nc", "ab"),
        (r"^\[[^]]+\]$", "[ab]", "[a]]"),
        (r"^[]a]+$", "a]", "b"),
        (r"^[\U0001F600-\U0001F64F]$", "😀", "U"),
        (r"\A(?P<name>\x{41})\z", "A", "AAz"),
    ]);
}

#[test]
fn look_arounds_and_back_references_are_checked() {
    check(&[
        (r"^(?![-+.]*$)[-+]?\d*\.?\d*$", "12.50", "-."),
        (r"^(?=.*\d)(?=.*[a-z]).{3}$", "a-1", "abc"),
        (r"(?<=^a+b)c", "aabc", "xabc"),
        (r"(?<!\d)x", "1xx", "1x"),
        (r"^(a|b)\1$", "bb", "ab"),
        (r"^(?<quote>[*_])a\k<quote>$", "_a_", "*a_"),
        // Each round forgets its groups, and a look-ahead does not give back what it has taken.
        (r"^(?:(a)|b)*\1$", "ab", "aba"),
        (r"^(?=(a+))a*b\1$", "aabaa", "aaba"),
        (r"(?<=\1(a|b))c", "aac", "abc"),
    ]);
}

#[test]
fn large_counts_are_checked() {
    check(&[
        (r"^.{1,4000}$", &"a".repeat(4_000), &"a".repeat(4_001)),
        (r"^(?:a{100}){100}b{0,99999999999999999999}$", &"a".repeat(10_000), &"a".repeat(9_999)),
    ]);
}

#[test]
fn a_repeated_term_is_translated_once() {
    // A translation for each round would visit billions of empty groups.
    let empty_groups = "()".repeat(16_000);
    let only_empty = format!("^(?:{empty_groups}){{90000}}$");
    assert_eq!(verdict(&only_empty, ""), "");
    let with_letter = format!("^(?:a{empty_groups}){{45000}}$");
    assert_eq!(verdict(&with_letter, &"a".repeat(45_000)), "");
    check(&[(r"^(?:(?!c)(?:a|b+|c)-){2,3}(?:)*$", "a-bb-b-", "a-b-c-")]);
}

#[test]
fn no_pattern_takes_unbounded_time_or_memory() {
    let text = "a".repeat(400_000) + "!";
    for (pattern, text, expected) in [
        (r"^(a+)+$", text.as_str(), "it does not match"),
        (r"a+b", &text, "it does not match"),
        (r"(?=a*b)", &text[390_000..], "steps"),
        (r"^(a+)+\1$", &text[399_900..], "steps"),
        (r"(?:){99999999999}", "", "steps"),
        (r"^(a)*\1$", &text, "open alternatives"),
    ] {
        let why = verdict(pattern, text);
        assert!(!why.is_empty() && why.contains(expected), "{pattern}: {why}");
    }
}

#[test]
fn a_pattern_that_cannot_be_compiled_is_reported_and_rejects_nothing() {
    let deep = "(".repeat(10_000);
    let long = "a".repeat(40_000);
    for pattern in [
        "(",
        "a)",
        "[a",
        "a**",
        "[b-a]",
        "a{2,1}",
        r"\p{Alnum}",
        "[[:alpha:]]",
        "(?>a)",
        &deep,
        &long,
    ] {
        let [sentence] = &schema(pattern).unchecked[..] else { panic!("{pattern}") };
        assert!(sentence.starts_with("The pattern ") && sentence.len() < 400, "{sentence}");
        assert_eq!(verdict(pattern, "?"), "");
    }
}
