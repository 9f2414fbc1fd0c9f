//! A hand-off in serde formats: its text.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::HandOff;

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
    fn json_has_it_as_its_text() {
        let client = uuid::Uuid::from_u128(7 << 64);
        let text = format!("a@1796102523062959:{}+{client}:0+26950", client.simple());
        let given: HandOff = text.parse().unwrap();
        let json = serde_json::to_string(&given).unwrap();
        assert_eq!(json, format!("\"{text}\""));
        assert_eq!(serde_json::from_str::<HandOff>(&json).unwrap(), given);
        let wrong = serde_json::from_str::<HandOff>("\"a\"").unwrap_err().to_string();
        assert!(wrong.contains("malformed hand-off"), "{wrong}");
    }
}
