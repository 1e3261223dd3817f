package mutant

// The bugs of searches, each with the law of docs/reference/queries.md that it breaks.
const (
	TextOnlyWithoutField Bug = "text-only-without-field" // 1: NAME:VALUE is text only while no record has the field
	BackslashDropped     Bug = "backslash-dropped"       // 2: a backslash before a letter joins two words
	ColorCodeIsText      Bug = "color-code-is-text"      // 3
	RunIsWholeValue      Bug = "run-is-whole-value"      // 4: a pattern with punctuation matches only whole values
	EmptyPhraseDropped   Bug = "empty-phrase-dropped"    // 5: user:"" and its negation both find nothing
	ZoneIgnored          Bug = "zone-ignored"            // 6: time_zone applies only to ranges
	LineHasNoField       Bug = "line-has-no-field"       // 7
	TypeUnchecked        Bug = "type-unchecked"          // 8
)

// DroppedTermsForgotten makes an answer depend on the layout: a part drops terms without noting a bound for their counts.
const DroppedTermsForgotten Bug = "dropped-terms-forgotten"
