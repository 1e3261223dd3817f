package apitypes

// Hanging is the state of a transaction that is open in a partition, and that no coordinator is going to end.
const Hanging = "Hanging"

// Transaction is the latest transaction of a transactional id, or a hanging one. A hanging transaction has no id,
// timeout or coordinator.
type Transaction struct {
	ID            string                 `json:"id"`
	State         string                 `json:"state"` // Kafka's name for it, Hanging, or Mirrored
	ProducerID    int64                  `json:"producer_id"`
	ProducerEpoch int16                  `json:"producer_epoch"`
	Coordinator   int32                  `json:"coordinator"` // broker id, -1 if none
	TimeoutMS     int32                  `json:"timeout_ms"`
	OpenMS        int64                  `json:"open_ms"` // how long it has blocked consumers; 0 once it is complete
	Partitions    []TransactionPartition `json:"partitions"`
	Groups        []string               `json:"groups"`
}

// TransactionPartition is a partition of a transaction.
type TransactionPartition struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	FirstOffset int64  `json:"first_offset"` // -1 if the leader does not respond or has no open transaction
	HeldRecords int64  `json:"held_records"` // records that read_committed consumers are waiting for
}
