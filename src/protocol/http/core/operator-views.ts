/** The response schemas of the endpoints for one broker, mirrors, tiered storage and backups. Null is as in `views.ts`. */
import {
  described,
  enumOf,
  flag,
  integer,
  type Json,
  list,
  nullable,
  object,
  real,
  text,
} from './json-schema.ts'
import { brokerView } from './views.ts'

const directoryView = object({
  path: text,
  state: described('online, low, full or offline.', text),
  bytes: described('Total size of the logs in this directory.', integer),
  logCount: integer,
  freeBytes: nullable(integer),
  totalBytes: nullable(integer),
  scrubbedShare: described('Completed fraction of the current scrubber pass.', nullable(real)),
  lastScrubAtMs: nullable(integer),
  corruptRangeCount: nullable(integer),
})

export const brokerDetailView = object({
  broker: brokerView,
  directories: described('Null if the broker does not respond.', nullable(list(directoryView))),
  partitions: described(
    'The replicas on this broker, of the topics that the caller may describe.',
    list(
      object({
        topic: text,
        partition: integer,
        isInternal: flag,
        isLeader: flag,
        isInSync: flag,
        isDemoted: described('It is in the ISR only if the partition needs it.', flag),
        path: nullable(text),
        movingTo: described('The target directory of a move in progress.', nullable(text)),
        bytes: nullable(integer),
        endOffset: nullable(integer),
        offsetLag: nullable(integer),
      }),
    ),
  ),
})
export type BrokerDetailView = Json<typeof brokerDetailView>

export const mirrorView = object({
  sourceId: described('The cluster ID of the source.', text),
  from: described('The bootstrap addresses of the source.', text),
  pattern: text,
  phase: described('running, ending or stopped.', text),
  notes: described('Conditions that need attention.', list(text)),
  topics: list(
    object({
      name: text,
      partitionCount: integer,
      state: described('stopped, waiting, behind, promoting, caught-up or promoted.', text),
      endOffset: described('Summed over all partitions.', nullable(integer)),
      lag: nullable(integer),
      openTransactionCount: nullable(integer),
    }),
  ),
})
export type MirrorView = Json<typeof mirrorView>

export const tieredStorageView = object({
  findings: described(
    'The object store findings of the health checks. Empty if the cluster has no object store.',
    list(object({ ok: flag, message: text })),
  ),
  brokers: described(
    'The responding brokers that have or need an object store. Sizes count the partitions that a broker leads.',
    list(
      object({
        id: integer,
        url: text,
        storedBytes: integer,
        waitingBytes: described('The upload backlog.', integer),
        problem: nullable(text),
      }),
    ),
  ),
})
export type TieredStorageView = Json<typeof tieredStorageView>

const restorePointView = object({
  id: described('SERIES/NUMBER, the value for --point in the backup commands.', text),
  clusterId: text,
  atMs: real,
  ageMs: real,
  topicCount: integer,
  bytes: integer,
  credentials: described(
    'none if the cluster had no users, and omitted if it had no backup.encryption.key.',
    enumOf(['none', 'encrypted', 'omitted']),
  ),
  omittedTopics: described('The topics that the restore point does not include.', list(text)),
  isPartial: described(
    'Whether it lacks selected topics or groups, because partitions were unavailable.',
    flag,
  ),
  topics: described('The topics that the restore point includes.', list(text)),
  gaps: described(
    'Messages that describe what a partial restore point lacks. Empty for a caller whom ACLs restrict.',
    list(text),
  ),
})
export type RestorePointView = Json<typeof restorePointView>

export const backupsView = object({
  url: described('Empty if this node has no object store.', text),
  listedAtMs: real,
  backups: list(
    object({
      name: text,
      id: text,
      clusterId: text,
      partitionCount: integer,
      offsetCount: integer,
      bytes: integer,
      uploadedAtMs: described('The latest upload of any partition.', nullable(real)),
      newestRecordAtMs: nullable(real),
      deletedAtMs: nullable(real),
      remarks: list(text),
      command: described('The CLI command that restores this backup.', text),
    }),
  ),
  problems: described('Corrupt or unreadable backups of tiered topics.', list(text)),
  restorePoints: described(
    'The newest restore point of each series, newest first. Names, counts and sizes cover only the topics that the caller may describe.',
    list(restorePointView),
  ),
  restorePointProblems: described('Corrupt or unreadable restore points.', list(text)),
})
export type BackupsView = Json<typeof backupsView>
