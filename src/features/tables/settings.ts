/** Settings of Iceberg tables. `features/tables/core/table/table-policy.ts` interprets them for a topic. */
import { choice, int, text } from '../../config/define.ts'
import { formats } from '../../config/formats.ts'
import { type SettingRules } from '../../config/setting-rules.ts'
import { tableModeKey, tableNameKey } from '../../cluster/ownership/core/names.ts'

const mib = 1024 * 1024

export const warehouseKey = 'iceberg.warehouse.url'
export const tableRetentionKey = 'sluice.iceberg.retention.ms'

const tableName = {
  expected: 'at most 249 lowercase letters, digits and underscores',
  pattern: /^[a-z\d_]{1,249}$/,
}

const jsonSchema = {
  expected: 'the text of a JSON Schema, such as {"properties":{"id":{"type":"integer"}}}',
  pattern: /^\s*\{/,
}

export const nodeSettings = {
  [warehouseKey]: text(
    'static',
    '',
    'Object store for Iceberg tables: s3://BUCKET/PREFIX or file:///DIRECTORY. It must be the same on all nodes. Defaults to remote.log.storage.url, whose endpoint, region and request timeout also apply to it.',
    formats.storeUrl,
  ),
  'iceberg.file.bytes': int(
    'dynamic',
    64 * mib,
    'Scales the data files of an Iceberg table, in bytes. Files below an eighth of it are merged, into files of at most a quarter of it. A commit reads at most this much, or 32 MiB.',
    { min: 1024, max: 256 * mib },
  ),
  'iceberg.file.delete.delay.ms': int(
    'dynamic',
    3_600_000,
    'Minimum time for which a file is kept after its Iceberg table last referenced it, so that running queries can finish, in ms.',
    { min: 1000, max: 2_147_483_647 },
  ),
} as const

/** These have no node default, because a table is a copy of the data that the topic's owner must opt in to. */
export const topicSettings = {
  [tableModeKey]: choice(
    'topic',
    'disabled',
    ['disabled', 'bytes', 'string', 'schema'],
    'Whether the topic keeps an Iceberg table, and how values are stored: as bytes, as a UTF-8 string, or as the columns of their schema.',
  ),
  'sluice.iceberg.key': choice(
    'topic',
    'bytes',
    ['bytes', 'string', 'schema'],
    'Whether the Iceberg table stores keys as bytes, as UTF-8 strings, or as bytes and as the fields of their schema.',
  ),
  'sluice.iceberg.value.schema': text(
    'topic',
    '',
    'JSON Schema that gives plain JSON values their columns in the Iceberg table. Defaults to the latest version of the subject TOPIC-value.',
    jsonSchema,
  ),
  'sluice.iceberg.key.schema': text(
    'topic',
    '',
    'JSON Schema that gives plain JSON keys their fields in the Iceberg table. Defaults to the latest version of the subject TOPIC-key.',
    jsonSchema,
  ),
  [tableNameKey]: text(
    'topic',
    '',
    'Name under which the catalog lists the Iceberg table. Defaults to the name of the topic.',
    tableName,
  ),
  'sluice.iceberg.partitioning': choice(
    'topic',
    'day',
    ['none', 'hour', 'day', 'month'],
    'Partitioning of the Iceberg table by record timestamp. A change applies to new files.',
  ),
  'sluice.iceberg.commit.interval.ms': int(
    'topic',
    60_000,
    'Interval between commits to the Iceberg table, in ms. A backlog is committed without waiting.',
    { min: 1000, max: 86_400_000 },
  ),
  'sluice.iceberg.invalid.records': choice(
    'topic',
    'keep',
    ['keep', 'pause'],
    'Whether a record that cannot be converted becomes a row with its error and raw bytes, or pauses its partition of the Iceberg table.',
  ),
  [tableRetentionKey]: int(
    'topic',
    -1,
    'Age at which a row leaves the Iceberg table, in ms. -1 keeps all rows.',
    { min: 1, also: -1 },
  ),
  'sluice.iceberg.snapshots': int(
    'topic',
    100,
    'Number of snapshots that the Iceberg table keeps for time travel.',
    { min: 1, max: 1000 },
  ),
} as const

export const rules: SettingRules<unknown> = {
  retention: { [tableRetentionKey]: { type: 'table-age' } },
}

/** The store that holds the tables, or the empty string if there is none. */
export function warehouseUrlOf(settings: {
  readonly [warehouseKey]: string
  readonly 'remote.log.storage.url': string
}): string {
  return settings[warehouseKey] === '' ? settings['remote.log.storage.url'] : settings[warehouseKey]
}
