/**
 * Promotes, restarts and stops mirrors, and stores the mirroring state that partition leaders report. A promotion runs
 * in steps, and each step survives the crash of any node:
 *
 *     copying ─▶ promoting ─▶ each leader reports its cutover offset, seals its log, reports that ─▶ promoted
 */
import { present } from '../../../../base/assert.ts'
import { partitionIndex } from '../../../../base/id.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  type AlterMirrorRequest,
  type AlterMirrorResponse,
  type NoteCopiesRequest,
  type NoteCopiesResponse,
} from '../api/mirrors.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import {
  missingTopicRecords,
  promotionReportRecord,
  staleReportRecords,
} from '../stored-reports.ts'
import { mirrorStateAt, topicsOfMirror } from '../../../../cluster/metadata/core/image/mirrors.ts'
import {
  type MirroredTopicRecord,
  type MirrorRecord,
} from '../../../../cluster/metadata/core/records/mirror.ts'
import { type MetadataRecord } from '../../../../cluster/metadata/core/records/record.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { promotedOriginRecords } from './origins.ts'
import {
  type ClusterView,
  type Decision,
  Draft,
} from '../../../../cluster/controller/core/decision.ts'
import { applyFinalScan } from './final-scan.ts'
import { findMirrorTopic, rejectUnknownMirror } from './sync.ts'
import { rejectIfProtected } from '../../../../config/deletion-protection.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import {
  deletionRecords,
  rejectReshaping,
} from '../../../../cluster/controller/core/topics/delete-and-grow.ts'

export function decideAlterMirror(
  view: ClusterView,
  request: AlterMirrorRequest,
): Decision<AlterMirrorResponse> {
  const { image } = view
  const { sourceId, action, topics: names } = request
  const mirror = image.mirrors.sources.get(sourceId)
  if (mirror === undefined) return rejectUnknownMirror(sourceId)
  const foreign = names.find((name) => findMirrorTopic(image, name)?.sourceId !== sourceId)
  if (foreign !== undefined)
    return reject('INVALID_REQUEST', `${foreign} is not mirrored from ${mirror.settings.from}.`)
  const chosen = topicsOfMirror(image.mirrors, sourceId).filter(
    (topic) => names.length === 0 || names.includes(nameOf(image, topic)),
  )
  const records =
    action === 'stop'
      ? planStop(image, mirror, { names, chosen })
      : action === 'restart'
        ? planRestart(view, mirror, { names, chosen })
        : planPromotion(mirror, { names, chosen }, action === 'promote-now')
  if ('ok' in records) return records
  return decided(records, { topics: chosen.map((topic) => nameOf(image, topic)).toSorted() })
}

/** Stores each reported state independently, and ignores stale ones. */
export function decideNoteCopies(
  view: ClusterView,
  { partitions, promoted, survey: scan }: NoteCopiesRequest,
): Decision<NoteCopiesResponse> {
  const { topics, mirrors } = view.image
  const draft = new Draft(view)
  const fresh = partitions.filter(
    ({ topicId, partition, leaderEpoch, copy }) =>
      (mirrors.topics.get(topicId)?.phase ?? 'promoted') !== 'promoted' &&
      topics.get(topicId)?.partitions.at(partition)?.leaderEpoch === leaderEpoch &&
      mirrorStateAt(mirrors, { topicId, partition }).version + 1 === copy.version,
  )
  draft.add(
    fresh.map(({ topicId, partition, copy }) => ({
      type: 'mirrored-partition',
      topicId,
      partition,
      copy,
    })),
  )
  const done = promoted.flatMap((result) => {
    const topic = mirrors.topics.get(result.topicId)
    return topic !== undefined && isSealed(view.image, topic) ? [{ ...result, topic }] : []
  })
  const reports = applyFinalScan(draft, done, scan)
  for (const { topicId, sourceEnds, areGroupsBehind } of done) {
    const topic = present(draft.view().image.mirrors.topics.get(topicId), `topic ${topicId}`)
    const report = reports.get(topicId)
    draft.add(promotedOriginRecords(draft.view().image, topicId))
    draft.add([{ ...topic, sourceEnds, areGroupsBehind, phase: 'promoted' }])
    if (report !== undefined) draft.add([promotionReportRecord(topic, report)])
  }
  for (const sourceId of new Set(done.map(({ topic }) => topic.sourceId))) {
    const { sources } = draft.view().image.mirrors
    const mirror = present(sources.get(sourceId), `the mirror of ${sourceId}`)
    const all = topicsOfMirror(draft.view().image.mirrors, sourceId)
    const names = done.flatMap(({ topic }) =>
      topic.sourceId === sourceId ? nameOf(view.image, topic) : [],
    )
    const after = { ...mirror, promotedNames: [...mirror.promotedNames, ...names] }
    const isFullyPromoted =
      mirror.phase === 'ending' && all.every(({ phase }) => phase === 'promoted')
    draft.add([
      isFullyPromoted ? stopped(after) : after,
      ...staleReportRecords(view.image, sourceId),
    ])
  }
  return decided(draft.records(), { storedCount: fresh.length + done.length })
}

/** Whether a topic is being promoted and all of its partitions are sealed, so that only the last step remains. */
export function isSealed(image: MetadataImage, { topicId, phase }: MirroredTopicRecord): boolean {
  const { partitions = [] } = image.topics.get(topicId) ?? {}
  const isDone = (_: unknown, index: number): boolean =>
    mirrorStateAt(image.mirrors, { topicId, partition: partitionIndex(index) }).isSealed
  return phase === 'promoting' && partitions.every(isDone)
}

/** The topic names in a request, and the mirror topics that they select. No names selects all. */
interface TopicSelection {
  readonly names: readonly string[]
  readonly chosen: readonly MirroredTopicRecord[]
}

type Plan = readonly MetadataRecord[] | Rejection

function planStop(
  image: MetadataImage,
  mirror: MirrorRecord,
  { names, chosen }: TopicSelection,
): Plan {
  if (names.length > 0)
    return reject(
      'INVALID_REQUEST',
      'A mirror can only be stopped as a whole. Do not specify topics.',
    )
  if (chosen.length > 0) return [stopped(mirror)]
  const { sourceId } = mirror
  return [
    ...staleReportRecords(image, sourceId),
    ...missingTopicRecords(image, sourceId, []),
    { type: 'remove-mirror', sourceId },
  ]
}

function planRestart(
  view: ClusterView,
  mirror: MirrorRecord,
  { names, chosen }: TopicSelection,
): Plan {
  const { image } = view
  if (names.length === 0)
    return reject('INVALID_REQUEST', 'Specify the topics to mirror again from the beginning.')
  const notMirroring = chosen.find(({ phase }) => phase !== 'copying')
  if (notMirroring !== undefined)
    return reject(
      'INVALID_REQUEST',
      `${nameOf(image, notMirroring)} is ${notMirroring.phase} and is no longer a mirror topic.`,
    )
  if (mirror.phase !== 'running') return rejectStopped(mirror, 'start it again first')
  // The takeover mark would be deleted with the topic, which would silently turn the schema registry off.
  const what = 'be mirrored again until you run: sluice schema takeover --undo'
  const [rejection] = names.flatMap(
    (name) =>
      rejectReshaping(view, name, what) ??
      rejectIfProtected(name, image.configs.get(topicResource(name))) ??
      [],
  )
  if (rejection !== undefined) return rejection
  return chosen.flatMap((topic) =>
    deletionRecords(view, { id: topic.topicId, name: nameOf(image, topic) }),
  )
}

function planPromotion(
  mirror: MirrorRecord,
  { names, chosen }: TopicSelection,
  isNow: boolean,
): Plan {
  const remaining = chosen.filter(({ phase }) => phase !== 'promoted')
  if (mirror.phase === 'stopped' && !isNow && remaining.length > 0)
    return rejectStopped(
      mirror,
      'start it again, or use --now to promote the records mirrored so far',
    )
  const topics = remaining
    .filter((topic) => topic.phase === 'copying' || (isNow && !topic.isNow))
    .map((topic) => ({ ...topic, phase: 'promoting', isNow }) as const)
  if (names.length > 0 || mirror.phase !== 'running') return topics
  return [...topics, remaining.length === 0 ? stopped(mirror) : { ...mirror, phase: 'ending' }]
}

function stopped(mirror: MirrorRecord): MirrorRecord {
  const { login: _, tls: __, ...settings } = mirror.settings
  return { ...mirror, phase: 'stopped', settings }
}

function rejectStopped({ settings }: MirrorRecord, advice: string): Rejection {
  return reject('INVALID_REQUEST', `The mirror of ${settings.from} is not running: ${advice}.`)
}

function nameOf(image: MetadataImage, { topicId }: MirroredTopicRecord): string {
  return present(image.topics.get(topicId), `topic ${topicId}`).name
}
