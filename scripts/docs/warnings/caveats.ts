/** The caveats of the hand-written manual. `find-caveats.ts` fails on a caveat that no entry matches, and on a stale entry. */
import { type Caveat } from './find-caveats.ts'

const caveat = (kind: Caveat['kind'], mentions: RegExp, meaning: string): Caveat => ({
  kind,
  mentions,
  meaning,
})

export const caveats: readonly Caveat[] = [
  caveat(
    'waits',
    /job can (still )?run twice|delivered twice|receive a record twice|can skip the second|stuck for longer loses/,
    'A handler may get a record again after a crash, because its commit or acknowledgement was not stored.',
  ),
  caveat(
    'waits',
    /repeat a dead-letter record|crash can repeat it there|retry is interrupted|Retrying its dead-letter record/,
    'A crash or an interruption can repeat a dead-letter record or its retry. The copies have the same origin.',
  ),
  caveat(
    'waits',
    /retry\.when throws|onFailure throws/,
    'If a failure callback throws, the record is retried or dead-lettered.',
  ),
  caveat(
    'waits',
    /store that is corrupt at startup/,
    'A corrupt Streams store is restored from its changelog.',
  ),
  caveat(
    'waits',
    /if a later snapshot replaces that record/,
    'A PostgreSQL sink gets a row from a later snapshot if its older record has the type of a former column.',
  ),
  caveat(
    'stops',
    /outcome: 'unknown'/,
    'A send with an unknown outcome fails. The caller decides whether to risk a duplicate.',
  ),
  caveat(
    'stops',
    /rejected Publish/,
    'The gRPC API returns a rejection in its response, which a generated client must check.',
  ),
  caveat(
    'stops',
    /could receive results twice/,
    'Streams rejects a new store that it could fill only by repeating results.',
  ),
  caveat(
    'requested',
    /such rows are skipped and counted/,
    'An import with a key or timestamp field skips CSV rows that have no values.',
  ),
  caveat(
    'requested',
    /acks 0 or 1|leader fails before it is replicated|retry can duplicate it/,
    'With `acks` 0 or 1, a failover can lose or repeat records.',
  ),
  caveat(
    'requested',
    /power loss on all replicas|flush=interval|of the last interval/,
    'With `flush=interval`, a power loss on all replicas can lose the last interval.',
  ),
  caveat(
    'requested',
    /With 1, the loss of one disk/,
    'With `min.insync.replicas=1`, which is the default only below three replicas, one failed disk can lose records.',
  ),
  caveat(
    'requested',
    /unclean (leader )?election|unclean\.leader\.election|records that the replica lacks/i,
    'An unclean election that an operator forces or enables loses the records that the new leader lacks.',
  ),
  caveat(
    'requested',
    /With at-least-once|may be counted twice/,
    "With `guarantee: 'at-least-once'`, Streams can count a record twice.",
  ),
  caveat(
    'requested',
    /fastest partition closes the windows/,
    "With `time: 'stream-time'`, the fastest partition makes the records of others late.",
  ),
  caveat(
    'requested',
    /onFailure can return 'skip'/,
    'A worker whose `onFailure` returns `skip` discards the job.',
  ),
  caveat(
    'kafka',
    /After share\.delivery\.count\.limit/,
    'Without a dead-letter topic, the record of a Kafka share consumer is discarded at its delivery limit.',
  ),
  caveat('requested', /Set graceMs to/, 'Records beyond `graceMs` are late.'),
  caveat(
    'requested',
    /'earliest' and 'latest' continue there/,
    'With `outOfRange`, a consumer continues after deleted records.',
  ),
  caveat(
    'requested',
    /immediate promotion|that each partition lacks/,
    '`mirror promote --now` does not wait for the last records of the source.',
  ),
  caveat(
    'requested',
    /requested twice|arrives while the job runs|discards? (later|the) (jobs|duplicate)/,
    'Deduplication discards jobs with the same ID.',
  ),
  caveat(
    'requested',
    /skipIfUnfinished|during the pause/,
    'A schedule skips occurrences while it is paused, or with `skipIfUnfinished`.',
  ),
  caveat(
    'requested',
    /schedule-occurrences-skipped/,
    'After an outage, a schedule skips the occurrences that are more than `catchUpMs` late, except the first. The default is 366 days.',
  ),
  caveat(
    'requested',
    /during the purge|whose retry record is lost/,
    'A purge or a cancellation discards jobs, including their pending retries.',
  ),
  caveat(
    'requested',
    /restore (would )?loses? everything|(due|ended) during the restore point|last complete restore point|restore point can lack parts|transaction may then lack/,
    'A restore returns to its restore point. A partial or corrupt one is restored only on request.',
  ),
  caveat(
    'requested',
    /Rows whose records the topic no longer has/,
    'A confirmed rebuild of an Iceberg table has only the records that its topic still has.',
  ),
  caveat(
    'input',
    /uses these JAAS options|mirror starts without them/,
    'A mirror names the authentication options that it does not use. If the source needs them, authentication fails.',
  ),
  caveat(
    'advice',
    /An SDK from before 0\.5\.0 may lack/,
    'An SDK from before 0.5.0 lacks some guarantees of producers and queues until it is upgraded.',
  ),
  caveat(
    'advice',
    /no checksum field/,
    'The manifests that release 0.3.0 or earlier wrote have no checksum until they are rewritten.',
  ),
  caveat(
    'kafka',
    /follows its auto\.offset\.reset/,
    'A Kafka client follows its `auto.offset.reset`, and may skip deleted records.',
  ),
  caveat(
    'kafka',
    /open for longer than its timeout/,
    'A transaction that outlives its timeout is aborted, even if a Flink checkpoint relies on it.',
  ),
  caveat(
    'outside',
    /[Ss]ide effects outside Sluice|also send a duplicate/,
    'Effects outside Sluice are not part of a transaction, and can repeat.',
  ),
  caveat(
    'outside',
    /lock the entity's row/,
    'The rows that overlapping PostgreSQL transactions add to an outbox have no order among them.',
  ),
  caveat('outside', /[Nn]ot detected/, 'Streams cannot detect an edit inside a function.'),
  caveat(
    'outside',
    /overlap (the next attempt|with the next job)/,
    'Sluice cannot stop a handler that ignores its `signal`, so it can overlap the next attempt.',
  ),
  caveat(
    'hardware',
    /last in-sync replicas may have lost|^Records may have been lost/,
    'If all last in-sync replicas may have lost records, the controller elects the replica with the longest log.',
  ),
  caveat(
    'hardware',
    /only (those brokers have|the failed disk had)|Later changes are lost|which partitions lose records|records that only it has/,
    'Records and metadata that only lost disks had are gone after a recovery.',
  ),
  caveat(
    'hardware',
    /copy of a log directory/,
    'A copy of the disk of a running node can lack records.',
  ),
  caveat(
    'hardware',
    /unacknowledged audit records/,
    'A node that crashes may not have stored the audit records of its last 5 s.',
  ),
  caveat(
    'hardware',
    /can lack committed (metadata|records)|Lost change|discard the lost metadata/,
    'If disks are restored from copies while another node is down, that node keeps what the others lack, and a command brings it back.',
  ),
  caveat(
    'stops',
    /lose their oldest/,
    'At their memory limit, job statuses and results are evicted. A lookup of such a job fails with `JOB_STATUS_EVICTED`.',
  ),
  caveat(
    'none',
    /prints these lines|loses its partitions|you can skip it|lost\+found|twice as many|miss the quorum's timeouts|time may be skipped/,
    'Ordinary uses of the words, about no records.',
  ),
  caveat(
    'none',
    /could lose (schemas|records\.)|never evicted, because|quick count skips|Where IDs may have been lost|join could miss an earlier row|one after the other loses|^Jobs of one key could run|table is dropped/,
    'Each gives the reason for a safeguard.',
  ),
]
