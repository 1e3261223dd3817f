package parity

// knownDifference is an intended difference from Kafka.
type knownDifference struct {
	where string // a regular expression that matches the reported difference
	why   string
}

// known lists all intended differences from Kafka.
var known = []knownDifference{
	// Features that only one of the brokers has.
	{`sasl\.oauthbearer\.tenant\.claim\.name`, "Kafka has no tenants"},
	{`Configs\[(backup\.|lifecycle\.policy|mirror\.|share\.retry\.|search\.|schema\.|confluent\.|http\.ingest\.|flush\.mode|log\.flush\.mode|unclean\.recovery\.|log\.journal|log\.scrub|metadata\.snapshot\.entries|metrics\.max\.groups|quota\.scope|chronik\.)[^]]*\]: Kafka has not`, "Chronik's own configs"},
	{`Configs\[(log\.)?message\.downconversion\.enable\]: Kafka has not`, "Kafka 4 has no clients that need older record formats"},
	{`Configs\[(log\.message\.format\.version|inter\.broker\.protocol\.version|super\.users|allow\.everyone\.if\.no\.acl\.found|producer\.id\.expiration\.check\.interval\.ms)\]: Kafka has not`,
		"tools for Kafka 3 read them"},
	{`Configs\[[a-z.]*(throttled\.rate|replica\.alter\.log\.dirs\.io\.max\.bytes\.per\.second)\]: Kafka has not`, "Kafka shows them once they are set"},
	{`Resources\[GROUP_CONFIG [^]]*\]\.Configs\[(streams\.|(consumer|share)\.assignor\.offload)`, "there are no streams groups, and assignors have no threads of their own"},
	{`ApiVersions.*ApiKeys\[\d+\]: Kafka has it`, "docs/reference/apis.md lists the APIs that are served"},
	{`ApiKeys\[\d+\]\.MinVersion`, "Chronik serves clients that are older than Kafka 4 allows"},
	{`ApiVersions.*(Supported|Finalized)Features(Epoch)?(\[|:)`, "the features of Kafka's metadata log are not those of this one"},
	{`__consumer_offsets|__transaction_state`, "offsets and transactions are kept in the metadata log"},
	{`Resources\[CLIENT_METRICS any\]`, "clients cannot send their metrics"},

	// Defaults and their sources.
	{`Configs\[min\.insync\.replicas\]`, "Kafka 4.4 sets the default at run time when eligible leader replicas are on"},
	{`Configs\[(listeners|advertised\.listeners|listener\.security\.protocol\.map|log\.dirs?|process\.roles|sasl\.enabled\.mechanisms|(offsets\.topic|transaction\.state\.log)\.[a-z.]*)\]\.(Value|Source|ConfigSynonyms|ReadOnly)`,
		"each runs with its own, and Chronik's cannot be altered"},
	{`Configs\[(replica\.lag\.time\.max\.ms|leader\.imbalance\.check\.interval\.seconds)\]\.(Value|ConfigSynonyms)`, "Chronik notices sooner, and moves cheaper"},
	{`\.ConfigSynonyms\[[^]]*\]: Kafka has not`,
		"Chronik names the default among the synonyms also where Kafka leaves it out"},
	{`CreateTopics.*\.Value: Kafka "[^"]*", Chronik "[^"]*"$`, "Chronik shows a value in one form, however it was written: 7 for 007"},

	// Requests that Chronik rejects because it does not support them.
	{`edges of remote\.storage\.enable|remote\.log\.storage\.system\.enable`, "tiered storage is always available, and the reference runs without it"},
	{`a broker's unknown key`, "a config that nothing would act on is refused"},
	{`the collision of \. and _ in one request|Topics\[c[._]d-|ConfigResources\[2 c[._]d-`, "Kafka looks for collisions with older topics only"},

	// Responses that are more precise or simpler in Chronik.
	{`Kafka UNKNOWN_SERVER_ERROR`, "Kafka has not foreseen the question"},
	{`(Metadata|DescribeTopicPartitions).*Topics\[nobody-made-this\]\.AuthorizedOperations`, "nobody can do anything with a topic that is not there"},
	{`ElectLeaders.*: all.*: Topics`, "Kafka names the topics without a partition that needs an election, and no partition of them"},
	{`: (no partition|none): Topics\[[^]]*\]: Kafka has not`, "Kafka leaves out a topic of which no partition is asked for"},
	{`ConsumerGroupHeartbeat.*join again: ErrorCode: Kafka UNRELEASED_INSTANCE_ID`, "a static member that missed the answer to its join is not locked out by itself"},
	{`append an empty value`, "to append nothing changes nothing"},
	{`Fetch.*AbortedTransactions: Kafka null, Chronik 0 elements`, "there is nothing to leave out, either way"},
	{`Fetch.*\.(HighWatermark|LastStableOffset|LogStartOffset): Kafka -1`, "who asks for an offset that is not there is told which are"},
	{`Fetch.*RecordBatches: Kafka 100 bytes, Chronik 90 bytes`, "Kafka cuts the last batch where the bytes end, and the client throws it away"},
	{`Fetch.*one partition twice`, "both questions are answered"},
	{`DeleteTopics.*once by id, once by name: Topics\[`, "the answer calls a topic what the first of both questions calls it"},
	{`ElectLeaders.*of a kind that is not there: Topics\[`, "Kafka repeats the question"},

	// Transactions.
	{`InitProducerID.*(while a transaction is open: ErrorCode: Kafka CONCURRENT_TRANSACTIONS, Chronik no error|a successor: ProducerEpoch: Kafka 2, Chronik 3)`,
		"Chronik waits for the markers, so the first attempt gets an epoch"},
	{`EndTxn v5: (after the timeout|aborted, and the answer lost): ErrorCode: Kafka INVALID_TXN_STATE, Chronik PRODUCER_FENCED`,
		"a commit that loses against an abort is fenced: Kafka Streams recovers from that, and dies of the other"},
	{`EndTxn.*after an operator's abort: ErrorCode: Kafka no error, Chronik (INVALID_PRODUCER_EPOCH|PRODUCER_FENCED)`, "the whole transaction is aborted, so that no half is committed"},
	{`Produce.*(after a gap|a gap in the sequence|a retry|(an unset last|a count|the attribute control)[^:]*): .*LogStartOffset: Kafka \d+, Chronik -1`, "producers need it with UNKNOWN_PRODUCER_ID only"},
	{`(transaction\.max\.timeout|transactional\.id\.expiration)\.ms(\]\.ReadOnly|=".*Kafka INVALID_REQUEST, Chronik no error)`, "Chronik needs no restart to change them"},

	// Values that only one of the brokers accepts.
	{`="[^"]*"( for all brokers)?: .*ErrorCode: Kafka INVALID_REQUEST, Chronik INVALID_CONFIG`, "Chronik calls a value that it refuses INVALID_CONFIG for brokers, too"},
	{`: (inter\.broker\.protocol\.version|log\.message\.(format\.version|downconversion\.enable)|super\.users|sasl\.enabled\.mechanisms)="`,
		"Kafka keeps configs that it does not know"},
	{`: (num\.(io|network)\.threads|replica\.alter\.log\.dirs)[a-z.]*="`, "Chronik has nothing that could obey"},
	{`: log\.(local\.retention|remote\.copy\.lag)\.ms=".*Kafka INVALID_REQUEST, Chronik no error`, "Chronik compares these limits for each tiered topic"},
	{`Configs\[remote\.(cache\.bytes|sweep\.interval\.ms)\]: Kafka has not`, "Kafka leaves the cache and deletion to a plugin"},
	{`: log\.(flush\.interval|retention)\.ms="-[0-9]*"`, "-1 is the one way to say without a limit"},
	{`: min\.insync\.replicas="[^"]*": .*Kafka INVALID_CONFIG, Chronik no error`, "Kafka 4.4 takes it for all brokers only, when eligible leader replicas are on"},
	{`: log\.cleanup\.policy="delete,delete"`, "a topic may say it twice, in Kafka too"},
	{`edges of max\.decompressed`, "batches are bounded for all topics"},
	{`: errors\.deadletterqueue\.auto\.create\.topics\.enable="(true|TRUE)"`, "an administrator creates dead letter topics"},
	{`edges of message\.downconversion`, "Kafka 4 has no clients that need older record formats"},
	{`DescribeQuorum.*\.(LeaderEpoch|HighWatermark|LogEndOffset|Listeners|ReplicaDirectoryID)`, "each has its own metadata log"},
}

// knownOfRights are the differences that only the ACL comparison finds.
var knownOfRights = []knownDifference{
	{`Produce.*Kafka TRANSACTIONAL_ID_AUTHORIZATION_FAILED, Chronik TOPIC_AUTHORIZATION_FAILED`, "both rights are missing, and Chronik reads no batch before it has checked the topic"},
	{`^ShareFetch v\d: with \[.*: Topics\[\]: Kafka has not, Chronik has it`, "Kafka leaves out a partition whose state it has not loaded yet"},
}

// knownOfQueues are the differences that only TestParityOfQueues finds.
var knownOfQueues = []knownDifference{
	{`^Share(Fetch|Acknowledge).*CurrentLeader\.LeaderEpoch: Kafka 0, Chronik -1`, "Kafka's unset leader hint is 0, which is a valid id and epoch"},
	{`^ShareAcknowledge.*(offsets that were not delivered|a range that ends too late): .*Kafka INVALID_REQUEST, Chronik INVALID_RECORD_STATE`,
		"an earlier leader may have delivered them, so the acknowledgment is late and not malformed"},
	{`^ShareAcknowledge.*a record below the start offset: .*Kafka no error, Chronik INVALID_RECORD_STATE`,
		"the record may be a dead letter by now, so an accept of it is not confirmed"},
	{`^ShareFetch.*across two batches: .*AcquiredRecords\[( #2\]: Kafka has it|\]\.LastOffset: Kafka 2, Chronik 3)`, "Chronik lists the same records as one range"},
	{`^ShareFetch.*fewer records than a batch: .*LastOffset`, "a member acquires no more records than it has asked for"},
}
