/** Tests the parsing of settings: precedence, limits and error messages. */
import { expect, test } from 'vitest'
import { settingOfListener } from '../../../src/config/settings/listener-settings.ts'
import { displaySettingValue } from '../../../src/config/value.ts'
import {
  declarationOf,
  environmentLayer,
  type ParsedSettings,
  parseSettings,
  type SettingLayer,
} from '../../../src/config/parse.ts'

const file = (values: Readonly<Record<string, string>>): SettingLayer => ({
  source: 'file',
  where: 'node.properties',
  values,
})

function messageOf(parsed: ParsedSettings): string {
  return parsed.ok ? 'ok' : parsed.message
}

test('precedence is flag, environment, file, default', () => {
  const { layer: environment } = environmentLayer(
    { SLUICE_LOG_SEGMENT_BYTES: '30000', SLUICE_NODE_ID: '2', PATH: 'x' },
    [],
  )
  const flags: SettingLayer = { source: 'flag', where: '--set', values: { 'node.id': '3' } }
  const parsed = parseSettings([
    flags,
    environment,
    file({ 'node.id': '1', 'log.segment.bytes': '20000', 'broker.rack': 'a' }),
  ])
  if (!parsed.ok) throw new Error(parsed.message)
  const { settings, sourced } = parsed
  const from = (key: string): unknown => sourced.find((one) => one.key === key)
  expect(settings['node.id']).toBe(3)
  expect(settings['log.segment.bytes']).toBe(30_000)
  expect(settings['broker.rack']).toBe('a')
  expect(settings['num.partitions']).toBe(1)
  expect(from('node.id')).toMatchObject({ source: 'flag', where: '--set' })
  expect(from('log.segment.bytes')).toMatchObject({ source: 'environment' })
  expect(from('broker.rack')).toMatchObject({ source: 'file', where: 'node.properties' })
  expect(from('num.partitions')).toMatchObject({ source: 'default' })
})

test('an unknown key is rejected, with the nearest known key as a suggestion', () => {
  expect(messageOf(parseSettings([file({ 'log.segment.byte': '1' })]))).toBe(
    'Setting log.segment.byte in node.properties is unknown: did you mean log.segment.bytes? To list all settings, run: sluice config show',
  )
  expect(messageOf(parseSettings([environmentLayer({ SLUICE_NODEID: '1' }, []).layer]))).toBe(
    'Setting SLUICE_NODEID in the environment is unknown: did you mean SLUICE_NODE_ID? To list all settings, run: sluice config show',
  )
})

test('a reserved environment variable is not read as a setting', () => {
  const read = environmentLayer({ SLUICE_BOOTSTRAP: 'a:1' }, ['SLUICE_BOOTSTRAP'])
  expect(read).toMatchObject({ layer: { values: {} }, unknownVariables: [] })
})

test('a value out of range is rejected, and the error states the range', () => {
  expect(messageOf(parseSettings([file({ 'num.partitions': '0' })]))).toBe(
    "Setting num.partitions in node.properties must be an integer from 1 to 100000, not '0'.",
  )
  expect(messageOf(parseSettings([file({ 'num.partitions': '1000001' })]))).toContain(
    'from 1 to 100000',
  )
})

test('an invalid integer, boolean or choice is rejected', () => {
  expect(messageOf(parseSettings([file({ 'node.id': '1.5' })]))).toContain('an integer from 0')
  expect(messageOf(parseSettings([file({ 'node.id': '' })]))).toContain("not ''")
  expect(messageOf(parseSettings([file({ 'auto.leader.rebalance.enable': 'yes' })]))).toContain(
    'true or false',
  )
  expect(messageOf(parseSettings([file({ 'log.flush': 'never' })]))).toContain(
    'one of ack, interval',
  )
})

test('a list is split at commas and trimmed', () => {
  const parsed = parseSettings([file({ 'process.roles': ' broker , controller,' })])
  expect(parsed.ok && parsed.settings['process.roles']).toEqual(['broker', 'controller'])
})

test('Kubernetes service variables are skipped, and other unknown variables are reported', () => {
  const ofKubernetes = {
    SLUICE_SERVICE_HOST: '10.0.0.1',
    SLUICE_SERVICE_PORT: '7092',
    SLUICE_SERVICE_PORT_CLIENT: '7092',
    SLUICE_PORT: 'tcp://10.0.0.1:7092',
    SLUICE_PORT_7092_TCP: 'tcp://10.0.0.1:7092',
    SLUICE_PORT_7092_TCP_PROTO: 'tcp',
    SLUICE_PORT_7092_TCP_PORT: '7092',
    SLUICE_PORT_7092_TCP_ADDR: '10.0.0.1',
    SLUICE_HEADLESS_SERVICE_HOST: 'None',
    SLUICE_HEADLESS_PORT: 'tcp://10.0.0.2:7092',
  }
  const read = environmentLayer({ ...ofKubernetes, SLUICE_HOME: '/opt/sluice' }, [])
  expect(read).toMatchObject({ layer: { values: {} }, unknownVariables: ['SLUICE_HOME'] })
  expect(parseSettings([read.layer])).toMatchObject({ ok: true, warnings: [] })
})

test('Kafka aliases are converted, and Kafka settings without effect produce a warning', () => {
  const parsed = parseSettings([
    file({
      'broker.id': '3',
      'log.retention.hours': '2',
      'log.retention.minutes': '3',
      'log.roll.hours': '1',
      'leader.imbalance.check.interval.seconds': '300',
      'log.segment.delete.delay.ms': '5',
      'controller.quorum.voters': '1@a:9093, 2@b:9093',
      'log.flush.interval.ms': '9223372036854775807',
      'log.cleaner.io.max.bytes.per.second': '1.7976931348623157E308',
      'num.io.threads': '8',
      'ssl.keystore.type': 'PEM',
      'sasl.kerberos.service.name': 'x',
    }),
  ])
  if (!parsed.ok) throw new Error(parsed.message)
  expect(parsed.settings).toMatchObject({
    'node.id': 3,
    'log.retention.ms': 180_000,
    'log.roll.ms': 3_600_000,
    'leader.imbalance.check.interval.ms': 300_000,
    'file.delete.delay.ms': 5,
    'controller.quorum.bootstrap.servers': ['a:9093', 'b:9093'],
    'log.flush.interval.ms': Number.MAX_SAFE_INTEGER,
    'log.cleaner.io.max.bytes.per.second': -1,
  })
  expect(parsed.warnings).toEqual([
    'Kafka settings in node.properties that are accepted but ignored: num.io.threads, sasl.kerberos.service.name.',
    'Setting log.retention.hours in node.properties is ignored, because log.retention.minutes takes precedence.',
  ])
  const own = parseSettings([file({ 'log.retention.hours': '2', 'log.retention.ms': '7' })])
  expect(own).toMatchObject({ settings: { 'log.retention.ms': 7 } })
  const wrong = parseSettings([file({ 'log.retention.hours': 'two' })])
  expect(messageOf(wrong)).toMatch(/^Setting log\.retention\.hours .*not 'two'/)
  expect(messageOf(parseSettings([file({ 'num.io.thread': '1' })]))).toContain('num.io.threads?')
})

test('a listener can override TLS settings, and inherits the others from the node', () => {
  const listeners = file({ listeners: 'CLIENT://h:1,INSIDE://h:2' })
  const parsed = parseSettings([
    file({ 'ssl.client.auth': 'requested', 'listener.name.Inside.ssl.client.auth': 'REQUIRED' }),
    listeners,
  ])
  if (!parsed.ok) throw new Error(parsed.message)
  const authOf = (listener: string): string =>
    settingOfListener(parsed.settings, listener, 'ssl.client.auth')
  expect([authOf('INSIDE'), authOf('CLIENT')]).toEqual(['required', 'requested'])
  const { layer } = environmentLayer({ SLUICE_LISTENER_NAME_INSIDE_SSL_CLIENT_AUTH: 'none' }, [])
  expect(parseSettings([layer, listeners])).toMatchObject({
    settings: { 'listener.name.inside.ssl.client.auth': 'none' },
  })
  const wrong = file({ 'listener.name.inside.ssl.client.auth': 'always' })
  expect(messageOf(parseSettings([wrong]))).toMatch(/listener\.name\.inside\..*one of none/)
  expect(messageOf(parseSettings([file({ 'listener.name.client.ssl.cipher.suites': 'x' })]))).toBe(
    'ok',
  )
})

test('passwords are read literally and never shown', () => {
  const parsed = parseSettings([file({ 'ssl.key.password': 'a"' })])
  if (!parsed.ok) throw new Error(parsed.message)
  expect(parsed.settings['ssl.key.password']).toBe('a"')
  expect(displaySettingValue(declarationOf('ssl.key.password'), 'a"')).toBe('[hidden]')
  expect(displaySettingValue(declarationOf('ssl.key.password'), '')).toBe('')
})

test('quotes around a value are removed, and an unbalanced quote is rejected', () => {
  const dirsOf = (text: string): unknown => {
    const parsed = parseSettings([file({ 'log.dirs': text })])
    return parsed.ok ? parsed.settings['log.dirs'] : 'refused'
  }
  expect(dirsOf('"/data/a"')).toEqual(['/data/a'])
  expect(dirsOf("'/data/a,/data/b'")).toEqual(['/data/a', '/data/b'])
  expect(dirsOf('"/data/a","/data/b"')).toEqual(['/data/a', '/data/b'])
  expect(dirsOf('“/data/a”')).toEqual(['/data/a'])
  expect(dirsOf('"/data/a')).toBe('refused')
  expect(messageOf(parseSettings([file({ 'node.id': '"7"', 'log.level': 'INFO' })]))).toBe('ok')
})

test.each([
  ['broker.machine', 'broker.host.id', '7'],
  ['http.plaintext.login.enable', 'http.plaintext.auth.enable', 'true'],
])('the removed name %s stops the start, and the error names %s', (removed, current, value) => {
  expect(messageOf(parseSettings([file({ [removed]: value })]))).toBe(
    `Setting ${removed} in node.properties has been removed: rename it to ${current}.`,
  )
  const variableOf = (key: string): string => `SLUICE_${key.replaceAll('.', '_').toUpperCase()}`
  const { layer } = environmentLayer({ [variableOf(removed)]: value }, [])
  expect(messageOf(parseSettings([layer]))).toContain(`rename it to ${variableOf(current)}.`)
  expect(messageOf(parseSettings([file({ [current]: value })]))).toBe('ok')
})
