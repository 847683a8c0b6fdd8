/**
 * Checks that every Kafka 4.4 broker setting is applied, is reported as ignored, or fails startup with an error that
 * names it.
 */
import { expect, test } from 'vitest'
import { parseSettings } from '../../../src/config/parse.ts'
import { checkConfig } from '../../../src/cluster/controller/core/config/check.ts'
import { fromKafka } from '../../../src/config/kafka-names.ts'
import { kafkaList } from '../../golden/config/kafka-lists.ts'

const kafkaSettings = kafkaList('broker').map(([key = '', changed = '', ...value]) => ({
  key,
  changed,
  value: value.join(' '),
}))

/** Enables TLS, SASL and ACLs, so that the security settings apply. */
const secured = {
  'listener.security.protocol.map': 'CLIENT:SASL_SSL,CONTROLLER:SASL_SSL',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
}

/** Returns `applied`, `ignored`, `fails startup`, or an unexpected error message. */
function outcomeOf(
  key: string,
  value: string,
  others: Readonly<Record<string, string>> = {},
): string {
  const values = { ...others, [key]: value }
  const parsed = parseSettings([{ source: 'file', where: 'node.properties', values }])
  if (!parsed.ok) {
    const isRejection = parsed.message.startsWith(`Setting ${key} `)
    return isRejection && !parsed.message.includes('unknown') ? 'fails startup' : parsed.message
  }
  const isIgnored = parsed.warnings.some(
    (warning) => warning.split(/[\s,]+/).includes(key) || warning.endsWith(` ${key}.`),
  )
  return isIgnored ? 'ignored' : 'applied'
}

test('without security, only the policy classes and invalid SASL values prevent startup', () => {
  const outcomes = kafkaSettings.map(({ key, value }) => [key, outcomeOf(key, value)])
  expect(outcomes.filter(([, one]) => one !== 'applied' && one !== 'ignored')).toEqual([
    ['alter.config.policy.class.name', 'fails startup'],
    ['create.topic.policy.class.name', 'fails startup'],
    // The list has Kafka's default, GSSAPI, and a placeholder for the JAAS configuration.
    ['sasl.enabled.mechanisms', 'fails startup'],
    ['sasl.jaas.config', 'fails startup'],
  ])
})

const mayStop = /^(ssl|sasl|authorizer)\.|^principal\.builder\.class$|\.policy\.class\.name$/

test.each(['', 'listener.name.client.', 'listener.name.client.plain.'])(
  'with SASL and ACLs, only security settings prevent startup (prefix "%s")',
  (prefix) => {
    const unexpected = kafkaSettings.flatMap(({ key, value }) => {
      const one = outcomeOf(prefix + key, value, secured)
      const isExpected =
        ['applied', 'ignored'].includes(one) || (one === 'fails startup' && mayStop.test(key))
      return isExpected ? [] : [`${key}: ${one}`]
    })
    expect(unexpected).toEqual([])
  },
)

/** These are rejected by name: storage reads the first only at startup, and config providers are not supported. */
const fixed = ['log.flush.interval.ms', 'config.providers']

test('Kafka’s cluster-wide dynamic configs are accepted', () => {
  const rejected = kafkaSettings.flatMap(({ key, changed, value }) => {
    if (changed !== 'cluster-wide' || fixed.includes(key)) return []
    const config = fromKafka('cluster', { name: key, value })
    const checked = checkConfig({ type: 'cluster', name: '' }, config.name, config.value)
    return checked.ok ? [] : [checked.message]
  })
  expect(rejected).toEqual([])
})

test('no per-broker Kafka config is reported as unknown, and passwords are not stored', () => {
  const rejectionOf = (name: string): string => {
    const config = fromKafka('broker', { name, value: '1' })
    const checked = checkConfig({ type: 'broker', name: '1' }, config.name, config.value)
    return checked.ok ? '' : checked.message
  }
  const changeable = kafkaSettings.filter(({ changed }) => changed === 'per-broker')
  expect(changeable.filter(({ key }) => rejectionOf(key).includes('is not a config'))).toEqual([])
  expect(rejectionOf('sasl.kerberos.min.time.before.relogin')).toBe('')
  for (const key of ['zookeeper.ssl.keystore.password', 'password.encoder.secret'])
    expect(rejectionOf(key)).toContain('is a security setting')
})

test('a replica selector other than Kafka’s rack-aware one is ignored with a warning', () => {
  const key = 'replica.selector.class'
  expect(outcomeOf(key, 'org.apache.kafka.common.replica.RackAwareReplicaSelector')).toBe('applied')
  expect(outcomeOf(key, 'com.example.NearestSelector')).toBe('ignored')
})
