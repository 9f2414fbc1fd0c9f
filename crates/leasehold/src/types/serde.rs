//! Serializes a hand-off as its string form.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::hand_off::HandOff;

impl Serialize for HandOff {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for HandOff {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trips_as_a_json_string() {
        let client = uuid::Uuid::from_u128(7 << 64);
        let text = format!("a@1796102523062959:{}+{client}:0+26950", client.simple());
        let hand_off: HandOff = text.parse().unwrap();
        let json = serde_json::to_string(&hand_off).unwrap();
        assert_eq!(json, format!("\"{text}\""));
        assert_eq!(serde_json::from_str::<HandOff>(&json).unwrap(), hand_off);
        let error = serde_json::from_str::<HandOff>("\"a\"").unwrap_err().to_string();
        assert!(error.contains("malformed hand-off"), "{error}");
    }
}
