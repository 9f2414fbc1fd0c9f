use super::*;

#[test]
fn round_trips_within_the_size_limit() {
    let label = "x".repeat(MAX_LABEL_BYTES);
    let text = encode(&label);
    assert!(text.len() <= MAX_BYTES, "{text}");
    let (process, host, parsed_label) = parse(&text);
    assert_eq!(process, Some(std::process::id()));
    assert!(host.is_some());
    assert_eq!(parsed_label, Some(&*label));
    assert_eq!(parse("p7@h/a/b"), (Some(7), Some("h"), Some("a/b")));
    for malformed in ["", "p", "p@", "x9@h/l", "p-1@/", "@/"] {
        assert_eq!(parse(malformed).0, None, "{malformed}");
    }
}

#[test]
fn a_long_host_name_loses_its_middle() {
    let pod = "billing-reports-worker-7d9c6b5f4d-x2k8p";
    assert_eq!(shorten(pod, pod.len()), pod);
    assert_eq!(shorten(pod, 22), "billing-re..5f4d-x2k8p");
    assert_eq!(shorten("一二三四五六七八九十", 19), "一二..八九十");
}
