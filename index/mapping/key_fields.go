package mapping

// Decodes reports whether keys and values that name a schema are decoded before they are read.
func (c Config) Decodes() bool { return c.readsJSON() }

// addKeyFields adds the leaves of a key that is a JSON object as the fields _key.NAME. They are not added to
// ValueField.
func (b *Builder) addKeyFields(key []byte) {
	if !b.keyFields || !beginsObject(key) || !isJSON(key) {
		return
	}
	value := b.value
	b.value = none
	b.name = append(append(append(b.name[:0], `{"`+KeyField+`":`...), key...), '}')
	b.addJSON(b.name)
	b.value = value
}
