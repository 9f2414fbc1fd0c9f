//! Finds the fenced code blocks in Markdown. Every check of the manual's code reads it through this module.

pub(crate) struct Block<'a> {
    /// The number of the line that opens the block.
    pub(crate) line: usize,
    /// The language and the attributes, as in `rust,no_run`.
    pub(crate) tags: Vec<&'a str>,
    pub(crate) lines: Vec<&'a str>,
}

pub(crate) fn blocks<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<Block<'a>> {
    let after_fence = |text: &'a str| text.trim_start().strip_prefix("```");
    let mut lines = lines.zip(1..);
    let mut blocks = Vec::new();
    while let Some((text, line)) = lines.next() {
        let Some(tags) = after_fence(text) else { continue };
        let body = lines.by_ref().map(|(text, _)| text).take_while(|text| after_fence(text).is_none());
        blocks.push(Block { line, tags: tags.split(',').map(str::trim).collect(), lines: body.collect() });
    }
    blocks
}
