/** Planted bugs in the life of a log: what is deleted, moved to another directory, or damaged on disk. */
import { type Mutant } from './mutant.ts'

const found = { scenario: 'cluster', seedCountMax: 20 } as const

/** Edits of `engine/broker`. */
export const logLifeMutants: readonly Mutant[] = [
  {
    ...found,
    name: 'a follower starts its log beyond what is committed',
    firstSeed: 2,
    file: 'src/engine/broker/replica-stream.ts',
    find: 'const start = Math.min(fetched.logStartOffset, log.endOffset())',
    replacement: 'const start = fetched.logStartOffset > log.startOffset() ? log.endOffset() : 0',
  },
  {
    ...found,
    name: 'a follower keeps what its leader has deleted, so that fail-over brings it back',
    file: 'src/engine/broker/replica-stream.ts',
    find: 'if (start > log.startOffset()) await hosted.startAt(offset(start))',
    replacement: '',
  },
  {
    ...found,
    name: 'a time that lies ahead of now does not count as now',
    firstSeed: 12,
    seedCountMax: 3,
    file: 'src/base/ages.ts',
    find: 'return Math.max(nowMs - known.sinceMs, byWallMs)',
    replacement: 'return Math.min(this.#startMsMax * 1000, wallMs - storedAtMs)',
  },
  {
    ...found,
    name: 'retention waits for a clock that was ahead when records came',
    firstSeed: 12,
    seedCountMax: 3,
    file: 'src/engine/partitions/log-upkeep.ts',
    find: 'const ageOf = ages.at(parts.time.now())',
    replacement: 'const ageOf: AgeOf = (_, storedAtMs) => parts.ports.clock.wallMs() - storedAtMs',
  },
  {
    ...found,
    name: 'a log changes directories while records are appended to it',
    file: 'src/engine/partitions/log-move.ts',
    find: 'await hosted.hold(async () => handOver(move, copy)).finally(move.released)',
    replacement: 'await handOver(move, copy)',
  },
  {
    ...found,
    name: 'a copy takes the place of its log before it is durable',
    file: 'src/engine/partitions/log-move.ts',
    find: 'await Promise.all(planned.runs.map(async (run) => copy.appendFetched(run)))',
    replacement: 'for (const run of planned.runs) copy.appendFetched(run).catch(() => undefined)',
    firstSeed: 1032,
    seedCountMax: 10,
  },
  {
    ...found,
    name: 'a leader whose records are damaged goes on leading',
    file: 'src/engine/partitions/storage-failures.ts',
    find: '      this.failed(hosted, cause)\n',
    replacement: '',
    firstSeed: 1001,
    seedCountMax: 10,
  },
  {
    ...found,
    name: 'a replica vouches for records that it knows are damaged',
    file: 'src/engine/partitions/hosted-partition.ts',
    find: 'const damagedFrom = log.damagedFrom()',
    replacement: 'const damagedFrom: Offset | undefined = undefined',
  },
  {
    ...found,
    stagedIn: 'test/unit/engine/partitions/log-move.test.ts',
    name: 'a log is handed over to another directory although its partition has left the broker',
    file: 'src/engine/partitions/hosted-partition.ts',
    find: 'if (this.#isDropped) return undefined',
    replacement: '',
  },
  {
    ...found,
    stagedIn: 'test/unit/engine/broker/log-moves.test.ts',
    name: 'an empty log takes the place of one in a directory that is not open',
    file: 'src/engine/broker/absent-logs.ts',
    find: 'if (directories.unopened.length === 0) return false',
    replacement: 'if (directories.find(id.topicId, id.partition) === undefined) return false',
  },
]
