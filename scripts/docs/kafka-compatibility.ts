/**
 * Builds the Kafka compatibility page. It compares the server's own tables of APIs and settings with the lists of
 * Kafka 4.4 in `test/golden/config`, and requires an explanation for every difference, in `kafka-differences.ts` or
 * `kafka-ignored-settings.ts`.
 */
import { type Setting, ignoredDoc } from '../../src/config/define.ts'
import { classifyKafkaKey, kafkaAliases } from '../../src/config/kafka-keys.ts'
import { fromKafka } from '../../src/config/kafka-names.ts'
import { missingProtection } from '../../src/config/kafka-security-keys.ts'
import { parseSettings } from '../../src/config/parse.ts'
import { settings } from '../../src/config/settings.ts'
import { groupSettings } from '../../src/config/settings/group-settings.ts'
import { ignoredTopicSettings, isSettingKey } from '../../src/config/settings/topic-settings.ts'
import { printSettingValue } from '../../src/config/value.ts'
import { settingOf } from '../../src/cluster/controller/core/config/check.ts'
import { acceptedByGround } from './kafka-accepted-differences.ts'
import { apiTable, featureTable, goldenRows } from './kafka-api-table.ts'
import {
  connectionHandling,
  defaultNotes,
  kips,
  missingApis,
  missingFeatures,
  newInRelease,
  testedClients,
  versionNotes,
} from './kafka-differences.ts'
import {
  behaviourRules,
  type SettingRule,
  topicRules,
  tuningRules,
} from './kafka-ignored-settings.ts'
import { code, type Page, referencePage, table, undescribed } from './page.ts'

type Row = readonly string[]

const introduction = `Sluice serves the clients of Apache Kafka, up to 4.4, on the same port as gRPC. Point \`bootstrap.servers\` at it; clients need no other change.
This page lists where the two differ. To move an existing cluster, see [Migrating from Kafka](../migrate/from-kafka.md).`

const flushNote = `**Sluice syncs records to disk before it acknowledges them; Kafka by default does not.** DescribeConfigs shows this as \`flush.messages=1\`.
Any other value of \`flush.messages\` turns it off for a topic (\`flush=interval\`): see [Guarantees](../concepts/guarantees.md).
Apart from that and a node's own ID, listeners and directories, only these defaults differ:`

export function compatibilityPage(): Page {
  const { served, missing } = apiRows()
  const defaults = differingDefaults()
  const blocks = [
    '# Kafka compatibility',
    introduction,
    '## Tested clients and applications',
    table(['Client', 'Version', 'Tested'], testedClients),
    '## Features (KIPs)',
    table(['KIP', 'Feature', 'Status'], kips),
    '### Other missing features',
    table(['Feature', 'Alternative'], missingFeatures),
    '## New in Kafka 4.4',
    'The clients and tools of Kafka 4.4 work with their default settings. They negotiate an older version of each [API](#apis) whose new version Sluice does not serve.',
    table(['Feature', 'Served', 'Consequence'], newInRelease),
    ...responseDifferences(),
    '## Connections that are not served',
    'Neither broker serves a client in these situations. They differ in how the connection ends.',
    table(['Situation', 'Kafka', 'Sluice'], connectionHandling),
    '## APIs',
    table(['Key', 'API', 'Sluice versions', 'Kafka 4.4 versions', 'Note'], served),
    '### APIs that are not served',
    table(['Key', 'API', 'Consequence'], missing),
    '### Feature levels',
    'A new cluster has the highest levels that Sluice serves. Sluice does not serve the levels at which Kafka turns a feature off, or those of older Kafka releases.',
    table(['Feature', 'Sluice levels', 'Kafka 4.4 levels'], featureRows()),
    '## Settings',
    'A Kafka `server.properties` starts a Sluice node, with a [security exception](../SECURITY.md#security-exceptions) if it leaves a listener open. [Configuration](configuration.md) lists the settings that have an effect. Every other broker, topic or group setting of Kafka 4.4 is listed below.',
    '### Defaults that differ',
    flushNote,
    table(['Setting', 'Kafka', 'Sluice', 'Consequence'], defaults),
    ...otherSettings(),
  ]
  const fewerVersions = served.filter(([, , ours, theirs]) => ours !== theirs)
  const problems = undescribed([
    ...[...fewerVersions, ...missing].map(
      (row) => [`the difference in ${row[1] ?? ''}`, row.at(-1) ?? ''] as const,
    ),
    ...defaults.map((row) => [`the default of ${row[0] ?? ''}`, row.at(-1) ?? ''] as const),
  ])
  return referencePage('kafka-compatibility', blocks, problems)
}

function responseDifferences(): readonly string[] {
  return [
    '## Differences in responses',
    '`npm run interop -- differential` sends the same requests to Kafka 4.4 and to Sluice, in every served version of every API, and fails on any difference that is not listed here or under [APIs](#apis). It also fails if a listed difference no longer occurs.',
    'It does not compare generated IDs, addresses, times, message text, the descriptions of settings, or which broker is named as a coordinator or as the controller. `test/interop/differential/README.md` in the repository says what else it does not cover.',
    ...Object.entries(acceptedByGround).flatMap(([heading, entries]) => [
      `### ${heading}`,
      table(
        ['Difference', 'Reason', 'Consequence'],
        entries.map(({ difference, reason, consequence }) => [difference, reason, consequence]),
      ),
    ]),
  ]
}

function apiRows(): { readonly served: readonly Row[]; readonly missing: readonly Row[] } {
  const served: Row[] = []
  const missing: Row[] = []
  for (const { key, name, inKafka, served: versions } of apiTable) {
    if (versions === undefined)
      missing.push([key, name, missingApis.find(([pattern]) => pattern.test(name))?.[1] ?? ''])
    else served.push([key, name, versions, inKafka, versionNotes[name] ?? ''])
  }
  return { served, missing }
}

function featureRows(): readonly Row[] {
  const range = (levels?: { readonly min: number; readonly max: number }): string =>
    [...new Set([levels?.min, levels?.max])].join('-')
  return featureTable.map(({ name, inKafka, served }) => [
    code(name),
    range(served),
    range(inKafka),
  ])
}

/**
 * Settings whose Kafka defaults name Kafka's own files and listeners. The golden file has `x` where Kafka has no
 * default.
 */
const specificToNode =
  /listener|^(broker\.(id|rack)|node\.id|log\.dirs?|metadata\.log\.dir|ssl\.cipher\.suites|controller\.quorum\.(voters|bootstrap\.servers)|security\.inter\.broker\.protocol)$/

function parsed(
  values: Readonly<Record<string, string>>,
): Extract<ReturnType<typeof parseSettings>, { readonly ok: true }> {
  // Sluice's default `none` means the same as Kafka's empty list.
  const result = parseSettings([
    { source: 'file', where: 'Kafka', values: { 'cordoned.log.dirs': '', ...values } },
  ])
  if (!result.ok) throw new Error(result.message)
  return result
}

/** Applies each of Kafka's defaults in turn, and returns the effective settings that change. */
function differingDefaults(): readonly Row[] {
  const valuesWith = (values: Readonly<Record<string, string>>): ReadonlyMap<string, string> =>
    new Map(parsed(values).sourced.map(({ key, value }) => [key, printSettingValue(value)]))
  const ours = valuesWith({})
  const differing = new Map<string, string>()
  for (const [key = '', , ...words] of goldenRows('broker')) {
    const value = words.join(' ')
    if (value === 'x' || specificToNode.test(key)) continue
    // Sluice rejects Kafka's default mechanism, GSSAPI.
    const applied =
      key === 'sasl.enabled.mechanisms' ? [[key, value] as const] : valuesWith({ [key]: value })
    for (const [name, inKafka] of applied)
      if (inKafka !== ours.get(name)) differing.set(name, inKafka)
  }
  return [...differing.keys()]
    .toSorted()
    .map((key) => [
      code(key),
      code(differing.get(key) ?? ''),
      code(ours.get(key) ?? ''),
      defaultNotes[key] ?? '',
    ])
}

function otherSettings(): readonly string[] {
  const { settings: secured } = parsed({
    'listener.security.protocol.map': 'CLIENT:SASL_SSL,CONTROLLER:SASL_SSL',
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'sasl.enabled.mechanisms': 'OAUTHBEARER',
  })
  const withoutEffect = goldenRows('broker')
    .map(([key = '']) => key)
    .filter((key) => classifyKafkaKey(key) !== undefined)
  const rejected = withoutEffect.filter(
    (key) => missingProtection(key, 'custom', secured) !== undefined,
  )
  return [
    '### Settings with another name',
    table(
      ['Kafka', 'Sluice'],
      Object.entries(kafkaAliases).map(([key, meaning]) => [code(key), code(meaning.key)]),
    ),
    'The topic setting `flush.messages` is `flush`. A topic’s `segment.bytes` or `max.message.bytes` outside Sluice’s range is stored as the nearest valid value.',
    '### Settings that stop a node',
    'These configure security plug-ins that Sluice does not have. A node does not start if one of them would have an effect in Kafka, so that no operator relies on a protection that is absent.',
    list(rejected),
    '### Settings that need a restart',
    'Kafka can change these at run time. Sluice rejects that: edit the node’s file and restart it. Replaced certificate files are reloaded without a restart.',
    list(staticOnlyKeys()),
    ...ignoredSettings(withoutEffect.filter((key) => !rejected.includes(key))),
  ]
}

/** The implemented settings that Kafka's admin API can change in Kafka, but not in Sluice. */
function staticOnlyKeys(): readonly string[] {
  return goldenRows('broker').flatMap(([key = '', mode]) =>
    mode !== 'read-only' && isSettingKey(key) && settings[key].scope === 'static' ? key : [],
  )
}

function ignoredSettings(brokerKeys: readonly string[]): readonly string[] {
  const areas = Object.entries(behaviourRules)
  const rules: readonly SettingRule[] = [
    ...areas.flatMap(([, own]) => own),
    ...tuningRules,
    ...topicRules,
  ]
  const ruleOf = (key: string): SettingRule => {
    const rule = rules.find(([pattern]) => pattern.test(key))
    if (rule !== undefined) return rule
    throw new Error(`${key} has no consequence in scripts/docs/kafka-ignored-settings.ts`)
  }
  const tableOf = (keys: readonly string[], shown = rules): string =>
    table(
      ['Settings', 'Consequence'],
      shown.flatMap((rule) => {
        const own = keys.filter((key) => ruleOf(key) === rule)
        return own.length === 0 ? [] : [[list(own), rule[1]]]
      }),
    )
  const ignoredIn = (declared: Readonly<Record<string, Setting>>): readonly string[] =>
    Object.entries(declared).flatMap(([key, { doc }]) => (doc === ignoredDoc ? key : []))
  const unknownKeys = (['topic', 'group'] as const).flatMap((type) =>
    goldenRows(type).flatMap(([key = '']) =>
      settingOf({ type, name: '' }, fromKafka(type, { name: key, value: null }).name).ok ? [] : key,
    ),
  )
  return [
    '### Ignored broker settings',
    'These are accepted but have no effect. A node logs the ones in its file when it starts ([`configuration-warning`](log-events.md#configuration-warning)), and those that a client sets at run time (`configs-ignored`). Check them before you migrate.',
    ...areas.flatMap(([area, own]) => [`#### ${area}`, tableOf(brokerKeys, own)]),
    '#### Tuning of Kafka’s internals',
    'These need no replacement.',
    tableOf(brokerKeys, tuningRules),
    '### Ignored topic and group settings',
    'These are stored and returned by DescribeConfigs, but have no effect.',
    tableOf([...ignoredIn(ignoredTopicSettings), ...ignoredIn(groupSettings)]),
    '### Rejected topic and group settings',
    tableOf(unknownKeys),
  ]
}

function list(keys: readonly string[]): string {
  return keys.map(code).join(', ')
}
