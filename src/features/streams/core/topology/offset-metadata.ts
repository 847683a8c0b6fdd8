/**
 * The metadata that a Streams application commits with each input offset: the changelogs that hold the state built up
 * to that offset. An offset can outlive its changelogs, for example in a restore from backup, and resuming from it
 * would then give wrong results without an error.
 *
 * Format: `streams1 INPUT NAME:ID:START:END NAME:ID ...`. `INPUT` and `ID` are hashes of topic IDs, and `NAME` is a hash
 * of the changelog's name. Changelogs of other subtopologies have no offsets. Other entries, such as those of
 * `changes/lineage.ts`, are ignored here.
 */
import { utf8 } from '../../../../base/bytes.ts'
import { crc32c } from '../../../../base/crc32c.ts'

const formatTag = 'streams1'
/** Below the default of `offset.metadata.max.bytes`. Changelogs that do not fit are not checked. */
const metadataBytesMax = 4000
const entryBytesMax = 50
/** The metadata that Streams applications committed before this format. A plain consumer never commits a count of 0. */
const legacyMetadata = 'first 0'

/**
 * An entry of the offsets whose changelogs have no retention by the clock. Without it, the log start offset of a
 * changelog of windows may have moved because they expired.
 */
export const eventTimeExpiryEntry = 'expiry:events'

/** An entry of the offsets from which an application needs every record. Compaction does not pass them. */
export const compactionHoldEntry = 'hold:compaction'

/** The offsets of a changelog partition that a task's state depends on. `end` is a lower bound of the log end offset. */
export interface ChangelogRange {
  readonly start: number
  readonly end: number
}

/** A changelog topic. */
export interface ChangelogIdentity {
  readonly fullName: string
  readonly id: string
}

/** A committed offset of one of the application's input partitions. */
export interface InputOffset {
  readonly topicId: string
  readonly partition: number
  readonly offset: number
  readonly metadata: string
}

/** What one committed offset records about one changelog. */
interface Reference {
  readonly idHash: string
  /** True if the input topic's ID has changed since the commit, as after a migration. IDs cannot be compared then. */
  readonly isMigrated: boolean
  readonly range: ChangelogRange | undefined
}

/** Builds the metadata for an offset of the topic `inputTopicId`. `lineage` comes first, so that it always fits. */
export function encodeOffsetMetadata(
  inputTopicId: string,
  changelogs: readonly (ChangelogIdentity & { readonly range?: ChangelogRange })[],
  lineage: readonly string[] = [],
): string {
  let metadata = [formatTag, hashOf(inputTopicId), ...lineage].join(' ')
  for (const { fullName, id, range } of changelogs) {
    const offsets = range === undefined ? '' : `:${range.start}:${range.end}`
    const entry = ` ${hashOf(fullName)}:${hashOf(id)}${offsets}`
    if (metadata.length + entry.length > metadataBytesMax) break
    metadata += entry
  }
  return metadata
}

/** Appends entries of the form `x=...`. If the result would be too long, the last entries of `metadata` are omitted. */
export function withEntries(metadata: string, entries: readonly string[]): string {
  const added = entries.map((entry) => ` ${entry}`).join('')
  const keptMax = metadataBytesMax - added.length
  if (metadata.length <= keptMax) return metadata + added
  return metadata.slice(0, metadata.lastIndexOf(' ', keptMax)) + added
}

/** Returns how many bytes can be appended before the list of changelogs may appear to be cut short. */
export function freeBytesAfter(metadata: string): number {
  return metadataBytesMax - entryBytesMax - 1 - metadata.length
}

export function isStreamsMetadata(metadata = ''): boolean {
  return metadata.startsWith(`${formatTag} `)
}

/** Returns the rest of the entry that starts with `prefix`. */
export function entryOf(metadata: string, prefix: string): string | undefined {
  if (!isStreamsMetadata(metadata)) return undefined
  return metadata
    .split(' ')
    .find((entry) => entry.startsWith(prefix))
    ?.slice(prefix.length)
}

export function expiresByEventTime(metadata: string): boolean {
  return entryOf(metadata, eventTimeExpiryEntry) !== undefined
}

export function holdsCompaction(metadata: string): boolean {
  return entryOf(metadata, compactionHoldEntry) !== undefined
}

/** True if an older version committed progress on these offsets. Its commits do not identify their changelogs. */
export function hasLegacyProgress(offsets: readonly InputOffset[]): boolean {
  return offsets.some(({ offset, metadata }) => offset > 0 && metadata === legacyMetadata)
}

/** Whether the offset's metadata lists a changelog. Undefined if it has no list, or one that may have been cut short. */
export function listsChangelog(offset: InputOffset, changelogName: string): boolean | undefined {
  if (referencesTo([offset], changelogName).length > 0) return true
  const { metadata } = offset
  return metadata.startsWith(formatTag) && metadata.length < metadataBytesMax - entryBytesMax
    ? false
    : undefined
}

/** True if the offsets depend on records in this changelog. False for a new store, and for one that never had a row. */
export function dependsOn(offsets: readonly InputOffset[], changelogName: string): boolean {
  return neededReferences(offsets, changelogName).length > 0
}

/** True if the offsets depend on records in an earlier topic with the changelog's name. */
export function isRecreated(
  offsets: readonly InputOffset[],
  { fullName, id }: ChangelogIdentity,
): boolean {
  return neededReferences(offsets, fullName).some(
    ({ idHash, isMigrated }) => !isMigrated && idHash !== hashOf(id),
  )
}

/**
 * Returns the range that the offsets of one task depend on, or undefined if they record none. `start` is undefined if
 * the changelog has another topic ID, as a mirrored one does: its log may start after records that compaction removed.
 */
export function requiredRange(
  offsets: readonly InputOffset[],
  { fullName, id }: ChangelogIdentity,
): { readonly start: number | undefined; readonly end: number } | undefined {
  let newest: { readonly start: number | undefined; readonly end: number } | undefined
  for (const { idHash, range } of referencesTo(offsets, fullName)) {
    if (range === undefined || range.end <= (newest?.end ?? -1)) continue
    newest = { start: idHash === hashOf(id) ? range.start : undefined, end: range.end }
  }
  return newest
}

function neededReferences(offsets: readonly InputOffset[], name: string): readonly Reference[] {
  const all = referencesTo(offsets, name)
  const own = all.filter(({ range }) => range !== undefined)
  if (own.length > 0) return own.filter(({ range }) => (range?.end ?? 0) > 0)
  // The store's own offsets were deleted with its repartition topic, so only upstream progress is left as evidence.
  return offsets.some(({ offset }) => offset > 0) ? all : []
}

function referencesTo(offsets: readonly InputOffset[], name: string): readonly Reference[] {
  const nameHash = hashOf(name)
  return offsets.flatMap(({ topicId, metadata }) => {
    const [tag, inputHash, ...entries] = metadata.split(' ')
    const entry = entries.find((each) => each.startsWith(`${nameHash}:`)) ?? ''
    const [, idHash, start, end] = /^\w+:(\w+)(?::(\d+):(\d+))?$/.exec(entry) ?? []
    if (tag !== formatTag || idHash === undefined) return []
    const range = end === undefined ? undefined : { start: Number(start), end: Number(end) }
    return [{ idHash, isMigrated: inputHash !== hashOf(topicId), range }]
  })
}

export function hashOf(text: string): string {
  return (crc32c(utf8(text)) >>> 0).toString(36)
}
