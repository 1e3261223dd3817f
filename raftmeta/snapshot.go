package raftmeta

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// A snapshot is the whole image as a stream:
//
//	magic "CHRNMETA", format version (1 byte)
//	records: type (1 byte), length (uvarint), that many bytes
//	end: type recordEnd, then CRC-32C of everything before it and of the type (4 bytes, little endian)
//
// The header record comes first. It has the expected state sum, so a snapshot that decodes to a different image is
// rejected.
//
// A record has no size limit. Objects grow over many commands, and a limit that only the reader knows would turn a
// large object into a node that cannot start. Sizes are limited before a command is proposed: see admission.
const (
	snapshotMagic   = "CHRNMETA"
	snapshotVersion = 1
	// offsetsPerRecord keeps the records of large groups small.
	offsetsPerRecord = 512
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// snapshotHeader holds the scalars of an image.
type snapshotHeader struct {
	index, term  uint64
	clusterID    uuid.ID
	featureLevel uint16
	producerID   int64
	shards       [GroupShards]Shard
	audit        Audit
	sum          stateSum
	decoyKey     DecoyKey
}

func (h *snapshotHeader) fields(c *coder) {
	c.uint64(&h.index)
	c.uint64(&h.term)
	c.id(&h.clusterID)
	c.level(&h.featureLevel)
	c.int64(&h.producerID)
	for i := range h.shards {
		shardFields(c, &h.shards[i])
	}
	c.uint64(&h.audit.Index)
	c.fixed(h.audit.Hash[:])
	for i := range h.sum {
		c.uint64(&h.sum[i])
	}
	if !c.decoding && !h.decoyKey.isZero() || c.decoding && len(c.buf) > 0 {
		decoyKeyFields(c, &h.decoyKey)
	}
}

// offsetsRecord holds some of the offsets of one group.
type offsetsRecord struct {
	tenant, group string
	offsets       []CommittedOffset
}

func (r *offsetsRecord) fields(c *coder) {
	c.string(&r.tenant, maxTenant)
	c.name(&r.group)
	list(c, &r.offsets, 16+6, offsetFields)
}

// sequenceRecord holds the sequence of the last stamped entry of a broker's current incarnation.
type sequenceRecord struct {
	broker   int32
	sequence uint64
}

func (r *sequenceRecord) fields(c *coder) {
	c.int32(&r.broker)
	c.uint64(&r.sequence)
}

// snapshotWriter writes records and computes their CRC. After the first error, it does nothing.
type snapshotWriter struct {
	w     *bufio.Writer
	crc   uint32
	coder coder
	err   error
}

func (s *snapshotWriter) write(b []byte) {
	if s.err == nil {
		s.crc = crc32.Update(s.crc, castagnoli, b)
		_, s.err = s.w.Write(b)
	}
}

// record writes one record. A large one is encoded twice, first only to get its length, because buffering a group of 128
// MiB would exceed the memory budgets.
func (s *snapshotWriter) record(kind byte, fields func(c *coder)) {
	spilled := 0
	s.encode(fields, func(b []byte) { spilled += len(b) })
	head := [binary.MaxVarintLen64 + 1]byte{kind}
	s.write(head[:1+binary.PutUvarint(head[1:], uint64(spilled+len(s.coder.buf)))])
	if spilled > 0 {
		s.encode(fields, s.write)
	}
	s.write(s.coder.buf)
}

// encode encodes a record. Any bytes that were not passed to spill remain in the coder's buffer.
func (s *snapshotWriter) encode(fields func(c *coder), spill func([]byte)) {
	s.coder = coder{buf: s.coder.buf[:0], spill: spill}
	fields(&s.coder)
	if s.err == nil {
		s.err = s.coder.err
	}
}

// writeSnapshot writes an image to w. It holds no lock, so it may be slow.
func writeSnapshot(w io.Writer, im *Image) error {
	s := &snapshotWriter{w: bufio.NewWriterSize(w, 256<<10)}
	s.write(append([]byte(snapshotMagic), snapshotVersion))
	header := snapshotHeader{
		im.index, im.term, im.clusterID, im.featureLevel, im.nextProducerID, im.shards, im.audit, im.sum, im.decoyKey,
	}
	s.record(recordHeader, header.fields)
	for b := range im.Brokers() {
		s.record(recordBroker, func(c *coder) { brokerFields(c, b) })
		if r := (sequenceRecord{b.ID, im.sequence(b.ID)}); r.sequence != 0 {
			s.record(recordSequence, r.fields)
		}
	}
	for k, v := range im.configs.Root().All(nil) {
		key := splitConfigKey(k)
		s.record(recordConfig, func(c *coder) { configFields(c, &key, &v) })
	}
	for t := range im.Tenants() {
		s.record(recordTenant, func(c *coder) { tenantFields(c, t) })
	}
	for t := range im.AllTopics() {
		s.record(recordTopic, func(c *coder) { topicFields(c, t) })
	}
	for t := range im.Tiers() {
		s.record(recordTier, t.fields)
	}
	for t := range im.Tombstones() {
		s.record(recordTombstone, func(c *coder) { tombstoneFields(c, t) })
	}
	for g := range im.AllGroups() {
		s.record(recordGroup, func(c *coder) { storedGroupFields(c, g) })
		s.groupOffsets(im, g)
	}
	for share := range im.AllShares() {
		s.record(recordShare, share.fields)
	}
	for u := range values(im.users.Root(), nil) {
		s.record(recordUser, func(c *coder) { userFields(c, u) })
	}
	for a := range values(im.acls.Root(), nil) {
		s.record(recordACL, func(c *coder) { aclFields(c, a) })
	}
	for t := range im.AllTokens() {
		s.record(recordToken, func(c *coder) { tokenFields(c, t) })
	}
	for q := range values(im.quotas.Root(), nil) {
		s.record(recordQuota, func(c *coder) { quotaFields(c, q) })
	}
	for t := range im.AllTransactions() {
		s.record(recordTransaction, func(c *coder) { txnFields(c, t) })
	}
	s.schemas(&im.registry)
	s.write([]byte{recordEnd})
	s.write(binary.LittleEndian.AppendUint32(nil, s.crc))
	if s.err == nil {
		s.err = s.w.Flush()
	}
	if s.err != nil {
		return fmt.Errorf("write snapshot of index %d: %w", im.index, s.err)
	}
	return nil
}

// groupOffsets writes a group's offsets. Every offset belongs to a stored group, so none is missed.
func (s *snapshotWriter) groupOffsets(im *Image, g *Group) {
	r := offsetsRecord{tenant: g.Tenant, group: g.ID}
	flush := func() {
		if len(r.offsets) > 0 {
			s.record(recordOffsets, r.fields)
			r.offsets = r.offsets[:0]
		}
	}
	for o := range im.Offsets(g.Tenant, g.ID) {
		r.offsets = append(r.offsets, o)
		if len(r.offsets) == offsetsPerRecord {
			flush()
		}
	}
	flush()
}

// snapshotReader reads what snapshotWriter wrote.
type snapshotReader struct {
	r   *bufio.Reader
	crc uint32
	buf []byte
}

// ReadByte lets binary.ReadUvarint read from the snapshot.
func (s *snapshotReader) ReadByte() (byte, error) {
	b, err := s.r.ReadByte()
	if err == nil {
		s.crc = crc32.Update(s.crc, castagnoli, []byte{b})
	}
	return b, err
}

// read returns the next n bytes, valid until the next call. It grows its buffer as data arrives, so a corrupt length
// cannot make it allocate.
func (s *snapshotReader) read(n int) ([]byte, error) {
	const step = 1 << 20
	s.buf = s.buf[:0]
	for len(s.buf) < n {
		from := len(s.buf)
		s.buf = append(s.buf, make([]byte, min(step, n-from))...)
		if _, err := io.ReadFull(s.r, s.buf[from:]); err != nil {
			return nil, err
		}
	}
	s.crc = crc32.Update(s.crc, castagnoli, s.buf)
	return s.buf, nil
}

// record returns the next record, recordEnd after the last.
func (s *snapshotReader) record() (kind byte, body []byte, err error) {
	kind, err = s.ReadByte()
	if err != nil || kind == recordEnd {
		return kind, nil, err
	}
	n, err := binary.ReadUvarint(s)
	if err != nil {
		return 0, nil, err
	}
	if n > math.MaxInt {
		return 0, nil, fmt.Errorf("%w: record of %d bytes", ErrCorrupt, n)
	}
	body, err = s.read(int(n))
	return kind, body, err
}

// readSnapshot decodes and verifies an image. It fails with ErrUnsupportedCommand for a newer format, with ErrCorrupt,
// or with the reader's error.
func readSnapshot(r io.Reader) (*Image, error) {
	s := &snapshotReader{r: bufio.NewReaderSize(r, 256<<10)}
	intro, err := s.read(len(snapshotMagic) + 1)
	if err != nil {
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	switch {
	case string(intro[:len(snapshotMagic)]) != snapshotMagic:
		return nil, fmt.Errorf("%w: not a metadata snapshot", ErrCorrupt)
	case intro[len(snapshotMagic)] != snapshotVersion:
		return nil, fmt.Errorf("%w: snapshot format %d", ErrUnsupportedCommand, intro[len(snapshotMagic)])
	}
	kind, body, err := s.record()
	if err != nil {
		return nil, fmt.Errorf("read snapshot header: %w", err)
	}
	var header snapshotHeader
	if err := decodeInto(body, header.fields); err != nil || kind != recordHeader {
		return nil, fmt.Errorf("%w: snapshot header", ErrCorrupt)
	}
	e := newEdit(newImage())
	e.dirty.all = true // there are no subscribers yet, so skip tracking changes
	for {
		kind, body, err := s.record()
		if err != nil {
			return nil, fmt.Errorf("read snapshot: %w", err)
		}
		if kind == recordEnd {
			break
		}
		if err := e.load(kind, body); err != nil {
			return nil, fmt.Errorf("load snapshot: %w", err)
		}
	}
	want := s.crc
	trailer, err := s.read(4)
	if err != nil {
		return nil, fmt.Errorf("read snapshot checksum: %w", err)
	}
	if got := binary.LittleEndian.Uint32(trailer); got != want {
		return nil, fmt.Errorf("%w: snapshot checksum %08x, want %08x", ErrCorrupt, got, want)
	}
	return header.finish(e)
}

// finish verifies the state sum of the loaded image, and sets its scalars.
func (h *snapshotHeader) finish(e *edit) (*Image, error) {
	im := e.done()
	if im.sum != h.sum {
		return nil, fmt.Errorf("%w: snapshot's objects do not add up to its state sum", ErrCorrupt)
	}
	im.index, im.term = h.index, h.term
	im.clusterID, im.featureLevel = h.clusterID, h.featureLevel
	im.nextProducerID, im.shards, im.audit, im.decoyKey = h.producerID, h.shards, h.audit, h.decoyKey
	return im, nil
}

func decodeInto(body []byte, fields func(c *coder)) error {
	c := coder{buf: body, decoding: true}
	fields(&c)
	return c.finish()
}

// load adds one record. It rejects duplicate objects, which would be counted twice.
func (e *edit) load(kind byte, body []byte) error {
	switch kind {
	case recordBroker:
		b := &Broker{}
		return loadObject(body, func(c *coder) { brokerFields(c, b) },
			func() bool { _, ok := e.broker(b.ID); return ok }, func() { e.putBroker(b) })
	case recordSequence:
		var r sequenceRecord
		return loadObject(body, r.fields, func() bool {
			_, ok := e.broker(r.broker)
			return !ok || r.sequence == 0 || e.sequence(r.broker) != 0
		}, func() { e.putSequence(r.broker, r.sequence) })
	case recordConfig:
		var key ConfigKey
		var values map[string]string
		return loadObject(body, func(c *coder) { configFields(c, &key, &values) },
			func() bool { return len(values) == 0 || e.config(key) != nil }, func() { e.putConfig(key, values) })
	case recordTopic:
		t := &Topic{}
		return loadObject(body, func(c *coder) { topicFields(c, t) },
			func() bool { return e.hasTopic(t) || !validTenant(t.Tenant) }, func() { e.putTopic(t) })
	case recordTier:
		t := &Tier{}
		return loadObject(body, t.fields, func() bool { return e.tier(t.TopicID, t.Partition) != nil }, func() { e.putTier(t) })
	case recordTombstone:
		t := &Tombstone{}
		return loadObject(body, func(c *coder) { tombstoneFields(c, t) },
			func() bool { _, ok := e.tombstones.get(t.ID[:]); return ok }, func() { e.putTombstone(t) })
	case recordGroup:
		g := &Group{}
		return loadObject(body, func(c *coder) { storedGroupFields(c, g) },
			func() bool { _, ok := e.group(g.Tenant, g.ID); return ok || !validTenant(g.Tenant) }, func() { e.putGroup(g) })
	case recordOffsets:
		return e.loadOffsets(body)
	case recordShare:
		return e.loadShare(body)
	case recordTenant:
		t := &Tenant{}
		return loadObject(body, func(c *coder) { tenantFields(c, t) },
			func() bool { _, ok := e.tenant(t.Name); return ok || !t.valid() }, func() { e.putTenant(t) })
	case recordUser:
		u := &User{}
		return loadObject(body, func(c *coder) { userFields(c, u) },
			func() bool {
				_, ok := e.user(u.Tenant, u.Name)
				return ok || !validTenant(u.Tenant) || len(u.Credentials) == 0
			}, func() { e.putUser(u) })
	case recordACL:
		a := &ACL{}
		return loadObject(body, func(c *coder) { aclFields(c, a) },
			func() bool { _, ok := e.acls.get(appendACLKey(nil, a)); return ok || !a.valid() }, func() { e.putACL(a) })
	case recordToken:
		x := &Token{}
		return loadObject(body, func(c *coder) { tokenFields(c, x) },
			func() bool { _, ok := e.token(x.Tenant, x.ID); return ok || !x.valid() }, func() { e.putToken(x) })
	case recordTransaction:
		t := &Transaction{}
		return loadObject(body, func(c *coder) { txnFields(c, t) },
			func() bool { return e.txn(t.Tenant, t.ID) != nil || !validTenant(t.Tenant) }, func() { e.putTxn(t) })
	case recordQuota:
		q := &Quota{}
		return loadObject(body, func(c *coder) { quotaFields(c, q) },
			func() bool { _, ok := e.quotas.get(appendEntityKey(nil, &q.Entity)); return ok || !q.stored() }, func() { e.putQuota(q) })
	}
	return e.loadOfRegistry(kind, body)
}

func loadObject(body []byte, fields func(c *coder), refuse func() bool, put func()) error {
	if err := decodeInto(body, fields); err != nil {
		return err
	}
	if refuse() {
		return fmt.Errorf("%w: object appears twice or is impossible", ErrCorrupt)
	}
	put()
	return nil
}

// hasTopic reports whether any of a topic's keys is taken.
func (e *edit) hasTopic(t *Topic) bool {
	_, byName := e.topics.get(appendNameKey(nil, t.Tenant, t.Name))
	_, byID := e.topicIDs.get(t.ID[:])
	_, similar := e.normalised.get(appendNormalisedKey(nil, t.Tenant, t.Name))
	return byName || byID || similar
}

func (e *edit) loadOffsets(body []byte) error {
	var r offsetsRecord
	if err := decodeInto(body, r.fields); err != nil {
		return err
	}
	if _, ok := e.group(r.tenant, r.group); !ok {
		return fmt.Errorf("%w: offsets without their group", ErrCorrupt)
	}
	for _, o := range r.offsets {
		if _, ok := e.offset(r.tenant, r.group, o.TopicID, o.Partition); ok {
			return fmt.Errorf("%w: offset appears twice", ErrCorrupt)
		}
		e.putOffset(r.tenant, r.group, o)
	}
	return nil
}
