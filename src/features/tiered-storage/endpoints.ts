/** The JSON API's endpoints for tiered storage and backups, with their response schemas. */
import { emptyObject, plainEndpoint } from '../../protocol/http/core/endpoint.ts'
import {
  described,
  enumOf,
  flag,
  integer,
  list,
  nullable,
  object,
  real,
  text,
  type Json,
} from '../../protocol/http/core/json-schema.ts'
const tieredStorageView = object({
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
  missingBrokers: described(
    'The brokers whose uploads are unknown, because they did not respond.',
    list(integer),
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

const backupsView = object({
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

export const tieredStorageEndpoints = {
  'GET /tiered-storage': plainEndpoint(
    'The state of the object store on each broker',
    emptyObject,
    tieredStorageView,
  ),
  'GET /backups': plainEndpoint(
    'The newest restore points and the tiered topics in the object store of this node; a listing is reused for 10 s or more',
    emptyObject,
    backupsView,
  ),
}
