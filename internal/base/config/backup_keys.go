package config

// backupKeys control the backups of a cluster. The controller's values apply.
func backupKeys() []*Key {
	const year = 366 * 24 * 60 * 60 * 1000
	return []*Key{
		key(BackupInterval, TypeLong, "0",
			"Time between backups to the object store, in ms. 0: only `chronik backup now` makes one.", between(0, year)),
		key("backup.retention.ms", TypeLong, "86400000",
			"Age at which a backup is deleted, in ms. The newest complete one is always kept.", between(0, 100*year)),
		key("backup.verify.interval.ms", TypeLong, "604800000",
			"Time between checks of every byte of the backups and of tiered storage, in ms. 0: none is scheduled. Unless it is set, a storage class that charges for reads is checked every 90 days.", between(0, year)),
		key("backup.verify.max.bytes.per.second", TypeLong, "16777216", "Most bytes per second that such a check downloads.", atLeast(1)),
	}
}
