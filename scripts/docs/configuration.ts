/** Builds the configuration reference from the tables of `config`. */
import { accessSettings } from '../../src/config/settings/access-settings.ts'
import { addressQuotas, clientQuotas } from '../../src/config/client-quotas.ts'
import { coordinatorSettings } from '../../src/config/settings/coordinator-settings.ts'
import { type Setting, ignoredDoc } from '../../src/config/define.ts'
import { groupSettings } from '../../src/config/settings/group-settings.ts'
import { httpSettings } from '../../src/config/settings/http-settings.ts'
import { logSettings } from '../../src/config/settings/log-settings.ts'
import { connectionSettings } from '../../src/config/settings/connection-settings.ts'
import { processSettings } from '../../src/config/settings/process-settings.ts'
import { memorySettings } from '../../src/config/settings/memory-settings.ts'
import { nodeSettings as mirrorNodeSettings } from '../../src/features/mirrors/settings.ts'
import { nodeSettings } from '../../src/config/settings/node-settings.ts'
import { quorumSettings } from '../../src/config/settings/quorum-settings.ts'
import { backupSettings } from '../../src/features/tiered-storage/core/settings/backup-settings.ts'
import { remoteSettings } from '../../src/features/tiered-storage/core/settings/remote-settings.ts'
import { replicationSettings } from '../../src/config/settings/replication-settings.ts'
import { scheduleSettings } from '../../src/features/queues/core/settings/schedule-settings.ts'
import { nodeSettings as schemaSettings } from '../../src/features/schemas/settings.ts'
import { securitySettings } from '../../src/config/settings/security-settings.ts'
import { settings } from '../../src/config/settings.ts'
import { shareSettings } from '../../src/features/queues/core/settings/share-settings.ts'
import { throttleSettings } from '../../src/config/settings/throttle-settings.ts'
import { nodeSettings as tableNodeSettings } from '../../src/features/tables/settings.ts'
import { ignoredTopicSettings, topicSettings } from '../../src/config/settings/topic-settings.ts'
import { printSettingValue } from '../../src/config/value.ts'
import { code, escaped, type Page, referencePage, table, undescribed } from './page.ts'
import { nodeSettings as streamsSettings } from '../../src/features/streams/settings.ts'

type Entries = readonly (readonly [string, Setting])[]

const sections: Readonly<Record<string, Readonly<Record<string, Setting>>>> = {
  'Node and listeners': { ...nodeSettings, ...processSettings, ...connectionSettings },
  'Topics, logs and retention': logSettings,
  Replication: { ...replicationSettings, ...throttleSettings },
  'Controller and metadata quorum': quorumSettings,
  Memory: memorySettings,
  'Consumer groups and transactions': { ...coordinatorSettings, ...streamsSettings },
  'Share groups and scheduled records': { ...shareSettings, ...scheduleSettings },
  'Tiered storage': remoteSettings,
  Backup: backupSettings,
  'Iceberg tables': tableNodeSettings,
  Mirroring: mirrorNodeSettings,
  'Schema validation': schemaSettings,
  TLS: securitySettings,
  'Authentication and authorization': accessSettings,
  'HTTP port': httpSettings,
}

const introduction = `A node reads its settings from four sources. The first that has a value wins:

1. a flag: \`sluice start --set log.retention.ms=86400000\`
2. an environment variable, in capitals with underscores: \`SLUICE_LOG_RETENTION_MS=86400000\`
3. the properties or YAML files given with \`--config\`, of which a later one overrides an earlier one
4. the default

An invalid value stops the node, and so does an unknown key, with the nearest known key as a hint. A malformed value for a feature that is off, such as \`super.users\` without an authorizer, causes only a warning. A key that is set twice takes its last value, with a warning.
In a properties file, write each backslash twice: \`backup.topics=orders\\\\.v\\\\d+\`. A single one causes a warning, or an error before a letter in a topic or variable pattern.
\`sluice config show --source\` prints every value with its source.
Kafka settings that are renamed or ignored are listed under [Kafka compatibility](kafka-compatibility.md#settings).

The scope says where else a setting can be changed:

${table(
  ['Scope', 'How to change it'],
  [
    ['static', 'Edit the file and restart the node.'],
    [
      'dynamic',
      'Also at run time: `sluice config set cluster KEY=VALUE`, or `sluice config set broker ID KEY=VALUE`.',
    ],
    ['topic', 'As dynamic, and each topic can override it: see [Topic settings](#topic-settings).'],
  ],
)}`

export function configurationPage(): Page {
  const topicEntries: Entries = [
    ...Object.entries(topicSettings).map(([key, nodeKey]) => [key, settings[nodeKey]] as const),
    ...Object.entries(ignoredTopicSettings).filter(([, { doc }]) => doc !== ignoredDoc),
  ]
  const groupEntries = Object.entries(groupSettings)
  const quotas = Object.entries({ ...clientQuotas, ...addressQuotas })
  const defaultKeyOf = (key: string): string =>
    code(Object.entries(topicSettings).find(([topicKey]) => topicKey === key)?.[1] ?? '')
  const blocks = [
    '# Configuration reference',
    introduction,
    '## Node settings',
    ...Object.entries(sections).flatMap(([title, section]) => [
      `### ${title}`,
      settingsTable(Object.entries(section), ['Scope', (_, { scope }) => scope]),
    ]),
    '## Topic settings',
    'Set these with `sluice topic create NAME --config KEY=VALUE` or `sluice config set topic NAME KEY=VALUE`. A topic without its own value uses the node setting.',
    settingsTable(topicEntries, ['Node setting', defaultKeyOf]),
    '## Group settings',
    'Set these with `sluice config set group NAME KEY=VALUE`, also before the group exists. Where the node has the same key with the prefix `group.`, that is the default.',
    settingsTable(groupEntries),
    '## Quotas',
    'Set these with `sluice quota set`: see [Quotas](../operate/quotas.md). There is no quota by default.',
    table(
      ['Quota', 'Description'],
      quotas.map(([key, { doc }]) => [code(key), escaped(doc)]),
    ),
  ]
  const all: Entries = [...Object.entries(settings), ...topicEntries, ...groupEntries, ...quotas]
  const unlisted = Object.keys(settings).filter(
    (key) => !Object.values(sections).some((section) => key in section),
  )
  return referencePage('configuration', blocks, [
    ...undescribed(all.map(([key, { doc }]) => [key, doc])),
    ...unlisted.map((key) => `${key} is in no section of scripts/docs/configuration.ts`),
  ])
}

function settingsTable(
  entries: Entries,
  column?: readonly [string, (key: string, setting: Setting) => string],
): string {
  const rows = entries.map(([key, setting]) => [
    code(key),
    escaped(setting.doc),
    defaultOf(key, setting),
    validValuesOf(setting),
    ...(column ? [column[1](key, setting)] : []),
  ])
  return table(
    ['Setting', 'Description', 'Default', 'Valid values', ...(column ? [column[0]] : [])],
    rows,
  )
}

const durationUnits = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1000],
] as const
const sizeUnits = [
  ['GiB', 2 ** 30],
  ['MiB', 2 ** 20],
  ['KiB', 2 ** 10],
] as const

/** Formats the default value. A round duration or size is also shown in a larger unit. */
function defaultOf(key: string, { default: value }: Setting): string {
  const text = code(printSettingValue(value))
  if (typeof value !== 'number' || value <= 0) return text
  const units = key.endsWith('.ms') ? durationUnits : /bytes|\.size$/.test(key) ? sizeUnits : []
  const unit = [...units].find(([, size]) => value % size === 0)
  return unit === undefined ? text : `${text} (${value / unit[1]} ${unit[0]})`
}

function validValuesOf(setting: Setting): string {
  if (setting.type === 'choice')
    return setting.words.map((word) => (word === '' ? 'empty' : code(word))).join(', ')
  if (setting.type === 'text') return setting.isSecret === true ? 'string (secret)' : 'string'
  if (setting.type === 'list') return 'comma-separated list'
  if (setting.type === 'boolean') return '`true`, `false`'
  const { min, max } = setting
  const range = max === Number.MAX_SAFE_INTEGER ? `${min} or more` : `${min} to ${max}`
  return setting.type === 'int' && setting.also !== undefined
    ? `${range}, or ${setting.also}`
    : range
}
