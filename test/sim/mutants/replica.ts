/** Planted bugs of replication: the cluster simulation must find each. */
import { type Mutant } from './mutant.ts'

const leader = 'src/core/replica/leader.ts'
const isrChange = 'src/core/replica/isr-change.ts'
const fetchCheck = 'src/core/replica/fetch-check.ts'

/** Edits of `core/replica` and `engine/broker`. */
export const replicaMutants: readonly Mutant[] = [
  {
    // With one fetch in flight a follower's fetch offset is durable when it is sent, so that a leader
    // which acknowledges by it is right by luck; one that counts what it sends is not.
    name: 'what was sent to a follower acknowledges, not what is durable there',
    file: 'src/engine/broker/replica-sessions.ts',
    find: 'told.push(news)',
    replacement: `told.push(news)
      hosted?.state.leader()?.followerFetched({
        brokerId: stream.session.replicaId,
        brokerEpoch: stream.session.brokerEpoch,
        durableOffset: hosted.log.endOffset(),
        logStartOffset: hosted.log.startOffset(),
        nowMs: this.#parts.clock.nowMs(),
      })`,
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'acks=all is answered before the high watermark has passed the append',
    file: 'src/core/replica/delayed.ts',
    find: 'const isDone = partition.highWatermark() >= parked.endOffset',
    replacement: 'const isDone = partition.highWatermark() >= 0',
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'the high watermark ignores the leader’s own disk',
    file: leader,
    find: 'let durable = this.#log.durableOffset()',
    replacement: 'let durable = this.#log.endOffset()',
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'a follower cuts its log at its high watermark instead of by epoch',
    file: 'src/engine/broker/replica-stream.ts',
    find: 'const end = planTruncation(hosted.log, fetched.diverging)',
    replacement: 'const end = hosted.state.highWatermark()',
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'a follower’s last epoch is not compared with the leader’s history',
    file: fetchCheck,
    find: "return { type: 'diverging', ...agreed }",
    replacement: "return { type: 'serve' }",
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'a replica joins the ISR before it has what is committed',
    file: isrChange,
    find: ` || mustLeave(follower, situation)) return false
  return (
    follower.durableOffset >= situation.highWatermark &&
    follower.durableOffset >= situation.epochStartOffset &&
`,
    replacement: `) return false
  return (
`,
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'a member of the ISR that has said nothing in this epoch does not hold the high watermark',
    file: leader,
    find: 'if (acknowledged === undefined) return false',
    replacement: 'if (acknowledged === undefined) continue',
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'clients read up to the leader’s end instead of the high watermark',
    inGate: true,
    file: 'src/engine/partitions/hosted-partition.ts',
    find: 'return this.producers.lastStableOffset(this.state.highWatermark())',
    replacement: 'return this.producers.lastStableOffset(this.log.endOffset())',
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'a follower keeps uncommitted records below the start of its leader',
    file: fetchCheck,
    find: 'if (isProven) return undefined',
    replacement: 'if (isProven || start > 0) return undefined',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/broker/idempotence.test.ts',
  },
  {
    name: 'a high watermark from before an unclean election proves old records',
    file: fetchCheck,
    find: ' && uncleanElectionCount === 0',
    replacement: ' && uncleanElectionCount >= 0',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/broker/replica-transactions.test.ts',
  },
  {
    name: 'a leader that no follower gets records from never hands over',
    file: leader,
    find: '= isLong && ',
    replacement: '= isLong && !isAlone && ',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/broker/hand-over.test.ts',
  },
  {
    name: 'a leader hands over though it alone has records of acks=1',
    file: 'src/engine/broker/handlers/produce.ts',
    find: "if (acks !== 'all') leader.promised",
    replacement: 'if (acks === 0) leader.promised',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/broker/hand-over.test.ts',
  },
  {
    name: 'a replica fetches before it knows whether its log is from an earlier stay',
    file: 'src/core/replica/partition.ts',
    find: 'news.isPresent ? followingOf(registration, this.#localId) : undefined',
    replacement: 'followingOf(registration, this.#localId)',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/broker/reassignments.test.ts',
  },
  {
    name: 'a follower does not tell its leader that its log is damaged',
    file: 'src/engine/partitions/hosted-partition.ts',
    find: '...(damagedFrom !== undefined && { isDamaged: true }),',
    replacement: '',
    scenario: 'transactions',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/broker/damage.test.ts',
  },
  {
    name: 'a damaged replica stays in the ELR while nobody knows what is committed',
    file: 'src/core/replica/leader.ts',
    find: 'follower?.isDamaged === true || (follower?.durableOffset',
    replacement: '(follower?.durableOffset',
    scenario: 'transactions',
    seedCountMax: 1,
    stagedIn: 'test/unit/core/replica/leader.test.ts',
  },
  {
    name: 'a damaged member stays in the ISR',
    file: 'src/core/replica/isr-change.ts',
    find: 'follower.isSuspect || follower.isDamaged',
    replacement: 'follower.isSuspect',
    scenario: 'transactions',
    seedCountMax: 1,
    stagedIn: 'test/unit/core/replica/leader.test.ts',
  },
  {
    name: 'a leader that is damaged itself lets a follower cut its log',
    file: 'src/engine/broker/replica-sessions.ts',
    find: '    log.damagedFrom() === undefined &&\n',
    replacement: '',
    scenario: 'transactions',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/broker/damage.test.ts',
  },
  {
    name: 'the late answer to one resignation settles the next one',
    file: 'src/engine/broker/isr-changes.ts',
    find: 'code === undefined && isSame',
    replacement: 'code === undefined',
    scenario: 'queues',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/broker/isr-changes.test.ts',
  },
  {
    name: 'the position of an empty log is refused after it was taken',
    file: 'src/core/replica/fetch-check.ts',
    find: 'wasTaken || ',
    replacement: '',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/unit/core/replica/fetch-check.test.ts',
  },
  {
    name: 'a leader whose disk is full does not say that it has all that is committed',
    file: 'src/engine/partitions/storage-failures.ts',
    find: "cause.code === 'no-space' && isWhole(hosted)",
    replacement: 'false',
    scenario: 'counters',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/broker/failed-directories.test.ts',
  },
]
