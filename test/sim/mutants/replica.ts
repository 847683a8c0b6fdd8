/** Mutants of partition replication: acknowledgement, truncation, ISR changes and leadership transfer. */
import { type Mutant } from './mutant.ts'

const leader = 'src/log/partitions/core/leader.ts'
const isrChange = 'src/log/partitions/core/isr-change.ts'
const fetchCheck = 'src/log/partitions/core/fetch-check.ts'

export const replicaMutants: readonly Mutant[] = [
  {
    // With one fetch in flight, a follower's fetch offset is already durable when it is sent, so a leader that trusts
    // it is correct by accident. This mutant instead counts the records that the leader has sent.
    name: 'the leader counts records sent to a follower as durable there',
    file: 'src/log/replication/replica-fetch-sessions.ts',
    find: 'updates.push(update)',
    replacement: `updates.push(update)
      hosted?.state.leader()?.followerFetched({
        brokerId: state.session.replicaId,
        brokerEpoch: state.session.brokerEpoch,
        durableOffset: hosted.log.endOffset(),
        logStartOffset: hosted.log.startOffset(),
        highWatermark: position.highWatermark,
        nowMs: this.#deps.clock.nowMs(),
      })`,
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'acks=all is acknowledged before the high watermark has passed the append',
    file: 'src/log/partitions/core/delayed-operations.ts',
    find: 'const isDone = partition.highWatermark() >= append.endOffset',
    replacement: 'const isDone = partition.highWatermark() >= 0',
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: "the high watermark ignores the leader's own durable offset",
    file: leader,
    find: 'let durable = this.#log.durableOffset()',
    replacement: 'let durable = this.#log.endOffset()',
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'a follower truncates to its high watermark instead of the diverging epoch',
    file: 'src/log/replication/follower-writer.ts',
    find: 'const end = planTruncation(hosted.log, diverging)',
    replacement: 'const end = hosted.state.highWatermark()',
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'the leader serves a follower whose last epoch diverges from its own history',
    file: fetchCheck,
    find: "return { type: 'diverging', ...common }",
    replacement: "return { type: 'serve' }",
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'a replica joins the ISR before it has all committed records',
    file: isrChange,
    find: ` || mustLeave(follower, context)) return false
  return (
    follower.durableOffset >= context.highWatermark &&
    follower.durableOffset >= context.epochStartOffset &&
`,
    replacement: `) return false
  return (
`,
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'the high watermark ignores an ISR member that has not fetched in this epoch',
    file: leader,
    find: 'if (acknowledged === undefined) return false',
    replacement: 'if (acknowledged === undefined) continue',
    scenario: 'cluster',
    seedCountMax: 60,
  },
  {
    name: 'clients read up to the log end offset instead of the high watermark',
    inGate: true,
    file: 'src/log/partitions/hosted-partition.ts',
    find: 'return this.producers.lastStableOffset(this.state.highWatermark())',
    replacement: 'return this.producers.lastStableOffset(this.log.endOffset())',
    scenario: 'cluster',
    seedCountMax: 60,
  },
]
