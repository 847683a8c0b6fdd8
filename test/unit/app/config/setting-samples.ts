/** Valid and invalid values of every setting, for the tests that compare the sources of settings. */
import { type Setting } from '../../../../src/config/define.ts'
import { settings } from '../../../../src/config/settings.ts'

export interface Samples {
  readonly valid: readonly string[]
  readonly invalid: readonly string[]
}

/** Settings that take any string: names and paths, or values that only the host's files and OpenSSL can verify. */
const freeText =
  /^(ssl\.(key|trust)|sasl\.oauthbearer\.(expected|sub)\.)|^(broker\.rack|metadata\.log\.dir|ssl\.cipher\.suites|replica\.selector\.class|remote\.log\.storage\.region|backup\.(encryption\.key|restore\.from)|inter\.broker\.listener\.name|controller\.listener\.names)$/

const replicas = { valid: ['*', '0:1, 1:2'], invalid: ['0', '0:1;1:2'] }

const ofStrings: Readonly<Record<string, Samples>> = {
  'advertised.listeners': { valid: ['CLIENT://[::1]:1'], invalid: ['a:1', 'CLIENT://a:65536'] },
  'audit.log.topic': { valid: ['_audit', ''], invalid: ['audit log', 'a,b'] },
  'backup.series.id': { valid: ['A'.repeat(22)], invalid: ['../other'] },
  'backup.topics': {
    valid: ['.*', 'orders|payments', String.raw`orders\.v\d+`, 'a[,b]{1,2}', ''],
    invalid: ['orders,payments', 'orders.*, payments.*', 'orders(', '*'],
  },
  'controller.quorum.bootstrap.servers': {
    valid: ['a:1,[::1]:2'],
    invalid: ['a', 'a:1,b', 'a:1 b:2', 'CONTROLLER://a:1'],
  },
  'follower.replication.throttled.replicas': replicas,
  'http.host.names': { valid: ['*', 'a.example'], invalid: ['http://a'] },
  'http.listener': { valid: ['[::]:0', ''], invalid: ['7080', ':7080', 'a:65536', 'http://a:1'] },
  'leader.replication.throttled.replicas': replicas,
  'listener.security.protocol.map': { valid: [''], invalid: ['CLIENT:TLS', 'CLIENT'] },
  listeners: {
    valid: ['CLIENT://:0, CONTROLLER://a:1, in-side_2://[::]:2'],
    invalid: ['', 'a:1', 'CLIENT://a', '1ST://a:1', 'CLIENT://::1:1'],
  },
  'log.dirs': { valid: ['/a,/b'], invalid: ['', ','] },
  'max.connections.per.ip.overrides': {
    valid: ['10.0.0.5:100, a.example:0', '[::1]:5', ''],
    invalid: ['10.0.0.5', 'a:-1', 'a:1;b:2'],
  },
  'mirror.secrets.allowed.paths': { valid: ['/a'], invalid: ['a'] },
  'mirror.secrets.allowlist.pattern': { valid: ['A_.*', ''], invalid: ['*', 'A_('] },
  'process.roles': { valid: ['broker, controller'], invalid: ['', 'broker,voter'] },
  'remote.log.storage.endpoint': {
    valid: ['http://[::1]:9000', 'https://s3.example/'],
    invalid: ['s3.example:9000', 'https://key@s3.example'],
  },
  'sluice.iceberg.name': { valid: ['shop_orders'], invalid: ['shop.orders', 'Orders'] },
  'sluice.iceberg.key.schema': { valid: ['{"type":"integer"}'], invalid: ['key.json'] },
  'sluice.iceberg.value.schema': { valid: ['{"type":"integer"}'], invalid: ['value.json'] },
  'iceberg.warehouse.url': { valid: ['s3://bucket/tables'], invalid: ['bucket', 'gs://bucket'] },
  'remote.log.storage.url': {
    valid: ['s3://bucket/a/b/', 'file:///backups'],
    invalid: ['bucket', 'gs://bucket', 's3://', 'file://backups'],
  },
  'security.exceptions': {
    valid: ['no-acls, public-metrics', 'none', ''],
    invalid: ['all', 'no-acls;public-metrics'],
  },
  'sasl.enabled.mechanisms': { valid: ['PLAIN,SCRAM-SHA-512'], invalid: ['', 'GSSAPI', 'plain'] },
  'sasl.jaas.config': {
    valid: ['X required username="a" password="b";'],
    invalid: ['X required;'],
  },
  'sasl.oauthbearer.jwks.endpoint.url': { valid: ['file:///keys'], invalid: ['/keys'] },
  'ssl.enabled.protocols': { valid: ['TLSv1.2,TLSv1.1,TLSv1'], invalid: ['TLS1.3'] },
  'ssl.principal.mapping.rules': { valid: ['RULE:^CN=(.*?)$/$1/L,DEFAULT'], invalid: ['CN'] },
  'super.users': {
    valid: ['User:CN=a,OU=b; User:c;'],
    invalid: ['admin', 'User:a;user:b', 'Group:ops', 'User:a,User:b'],
  },
}

/** Throws for a new string setting, until it gets samples or is declared to be free text. */
function samplesOf(key: string, setting: Setting): Samples {
  if (setting.type === 'boolean') return { valid: ['true', 'FALSE'], invalid: ['yes', ''] }
  if (setting.type === 'choice')
    return { valid: setting.words.map((word) => word.toUpperCase()), invalid: ['other'] }
  if (setting.type === 'int' || setting.type === 'number') {
    const { min, max } = setting
    const also = setting.type === 'int' ? setting.also : undefined
    const outside = [min - 1 === also ? min - 2 : min - 1, ...(max < 1e15 ? [max + 1] : [])]
    return {
      valid: [min, max, also ?? setting.default].map(String),
      invalid: [...outside.map(String), setting.type === 'int' ? '1.5' : '0,5'],
    }
  }
  const samples = freeText.test(key) ? { valid: [], invalid: [] } : ofStrings[key]
  if (samples === undefined) throw new Error(`${key} needs a format and samples`)
  return samples
}

export const settingSamples = Object.entries<Setting>(settings).map(([key, setting]) => ({
  key,
  setting,
  ...samplesOf(key, setting),
}))

/** Configurations that together have every valid sample, or every invalid one. */
export function roundsOf(
  rows: typeof settingSamples,
  kind: keyof Samples,
): readonly Readonly<Record<string, string>>[] {
  const count = Math.max(...rows.map((row) => row[kind].length))
  return Array.from({ length: count }, (_, round) =>
    Object.fromEntries(
      rows.flatMap((row) => row[kind].slice(round, round + 1).map((value) => [row.key, value])),
    ),
  )
}
