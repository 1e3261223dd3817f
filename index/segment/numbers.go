package segment

import "encoding/binary"

// numbers has a number for each document of a segment, or for each value if documents have several.
//
// A log shipper adds dozens of fields that all follow from the name of the pod. If another column, the key, determines the
// numbers in that way, a segment stores only a table with a uint16 for each ordinal of the key, including 0.
type numbers struct {
	packed  Packed
	keyName string // empty without a key
	key     *Field
	table   []byte
}

func (n *numbers) read(data []byte, count uint64) (err error) {
	if n.key == nil {
		n.packed, err = ReadPacked(data, count)
		return err
	}
	if uint64(len(data)) != 2*(n.key.Terms+1) {
		return ErrFormat
	}
	n.table = data
	return nil
}

// stored returns what the segment has for each document: the numbers themselves, or the ordinals of the key.
func (n *numbers) stored() *Packed {
	if n.key != nil {
		return &n.key.numbers.packed
	}
	return &n.packed
}

// lookUp returns the number for an ordinal of the key.
func (n *numbers) lookUp(ordinal uint64) uint64 {
	return uint64(binary.LittleEndian.Uint16(n.table[2*min(ordinal, n.key.Terms):]))
}

// translate turns stored numbers into the numbers themselves.
func (n *numbers) translate(stored []uint32) {
	if n.key == nil {
		return
	}
	for i, ordinal := range stored {
		stored[i] = uint32(n.lookUp(uint64(ordinal)))
	}
}

func (n *numbers) at(place uint64) uint64 {
	if n.key != nil {
		return n.lookUp(n.key.numbers.packed.At(place))
	}
	return n.packed.At(place)
}

// gather reads the numbers of ascending documents, which are relative to first.
func (n *numbers) gather(docs []uint32, first uint32, to []uint32) {
	n.stored().gather(docs, first, to)
	n.translate(to[:len(docs)])
}
