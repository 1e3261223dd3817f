package exec

import (
	"cmp"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// combinedClasses has a class for each combination of the classes of its sources that occurs.
type combinedClasses struct {
	sources []classifier
	memory  *budget.Meter

	// tables has an entry for each source after the first. It maps the class of the earlier sources and that of this one to
	// one more than their combined class, or 0.
	tables          []classTable
	cells, maxCells int
	own             []uint32 // a buffer
}

type classTable struct {
	rows  [][]uint32
	count uint32
}

func (c *combinedClasses) classify(docs, classes []uint32) (_ bool, err error) {
	if len(c.sources) == 1 {
		return c.sources[0].classify(docs, classes)
	}
	if c.tables == nil {
		c.tables = make([]classTable, len(c.sources)-1)
	}
	c.own, err = resized(c.own, len(docs), c.memory)
	if err := cmp.Or(err, classifyEach(c.sources[0], docs, classes)); err != nil {
		return false, err
	}
	for i, source := range c.sources[1:] {
		if err := classifyEach(source, docs, c.own); err != nil {
			return false, err
		}
		t := &c.tables[i]
		for j, own := range c.own {
			if row := classes[j]; int(row) < len(t.rows) && int(own) < len(t.rows[row]) && t.rows[row][own] > 0 {
				classes[j] = t.rows[row][own] - 1
			} else {
				classes[j] = c.add(t, row, own)
			}
		}
	}
	return false, nil
}

// classifyEach is like classify, but always writes all classes.
func classifyEach(c classifier, docs, classes []uint32) error {
	same, err := c.classify(docs, classes)
	for i := 1; same && i < len(classes); i++ {
		classes[i] = classes[0]
	}
	return err
}

// add returns the class for a new combination.
func (c *combinedClasses) add(t *classTable, row, own uint32) uint32 {
	const rowCells, classCells, cellBytes = 6, 12, 8 // the slice, and the knownClass; a slice may be twice its length
	if row == noClass || own == noClass {
		return noClass
	}
	rows, cells := max(0, int(row)+1-len(t.rows)), int(own)+1
	if rows == 0 {
		cells = max(0, cells-len(t.rows[row]))
	}
	more := rowCells*rows + cells + classCells
	if c.cells+more > c.maxCells || int64(cellBytes*(c.cells+more)) > c.memory.Most()/16 || c.memory.Add(int64(cellBytes*more)) != nil {
		return noClass
	}
	c.cells += more
	t.rows = append(t.rows, make([][]uint32, rows)...)
	t.rows[row] = append(t.rows[row], make([]uint32, cells)...)
	t.count++
	t.rows[row][own] = t.count
	return t.count - 1
}
