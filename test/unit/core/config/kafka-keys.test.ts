/** Every setting of a Kafka broker is in force here, or is said to steer nothing, or keeps the node from starting by its name. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parseSettings } from '../../../../src/core/config/parse.ts'
import { checkConfig } from '../../../../src/core/controller/config/check.ts'
import { fromKafka } from '../../../../src/core/config/kafka-names.ts'

const golden = new URL('../../../golden/config/broker-of-kafka-4.3.txt', import.meta.url)
const kafkas = readFileSync(golden, 'utf8')
  .split('\n')
  .filter((line) => line !== '' && !line.startsWith('#'))
  .map((line) => {
    const [key = '', changed = '', ...value] = line.split(' ')
    return { key, changed, value: value.join(' ') }
  })

/** Listeners and rights, so that settings of security have something to be about. */
const secured = {
  'listener.security.protocol.map': 'CLIENT:SASL_SSL,CONTROLLER:SASL_SSL',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
}

/** `in force`, `steers nothing`, `stops the node`, or else what is wrong. */
function fate(key: string, value: string, others: Readonly<Record<string, string>> = {}): string {
  const values = { ...others, [key]: value }
  const parsed = parseSettings([{ source: 'file', where: 'node.properties', values }])
  if (!parsed.ok) {
    const isRefusal = parsed.message.startsWith(`Setting ${key} `)
    return isRefusal && !parsed.message.includes('unknown') ? 'stops the node' : parsed.message
  }
  const isIdle = parsed.remarks.some(
    (remark) => remark.split(/[\s,]+/).includes(key) || remark.endsWith(` ${key}.`),
  )
  return isIdle ? 'steers nothing' : 'in force'
}

test('without security, only a policy keeps a node from starting', () => {
  const fates = kafkas.map(({ key, value }) => [key, fate(key, value)])
  expect(fates.filter(([, one]) => one !== 'in force' && one !== 'steers nothing')).toEqual([
    ['alter.config.policy.class.name', 'stops the node'],
    ['create.topic.policy.class.name', 'stops the node'],
  ])
})

const mayStop = /^(ssl|sasl|authorizer)\.|^principal\.builder\.class$|\.policy\.class\.name$/

test.each(['', 'listener.name.client.', 'listener.name.client.plain.'])(
  'with logins and rights: %s…',
  (prefix) => {
    const wrong = kafkas.flatMap(({ key, value }) => {
      const one = fate(prefix + key, value, secured)
      const isRight =
        ['in force', 'steers nothing'].includes(one) ||
        (one === 'stops the node' && mayStop.test(key))
      return isRight ? [] : [`${key}: ${one}`]
    })
    expect(wrong).toEqual([])
  },
)

/** These are refused by name: the storage takes the first at its start, and there are no providers. */
const fixed = ['log.flush.interval.ms', 'config.providers']

test('what may change while a broker of Kafka runs is taken for the whole cluster', () => {
  const refused = kafkas.flatMap(({ key, changed, value }) => {
    if (changed !== 'cluster-wide' || fixed.includes(key)) return []
    const config = fromKafka('cluster', { name: key, value })
    const checked = checkConfig({ type: 'cluster', name: '' }, config.name, config.value)
    return checked.ok ? [] : [checked.message]
  })
  expect(refused).toEqual([])
})

test('no setting of Kafka is called unknown while a node runs, and no password is kept', () => {
  const refusalOf = (name: string): string => {
    const config = fromKafka('broker', { name, value: '1' })
    const checked = checkConfig({ type: 'broker', name: '1' }, config.name, config.value)
    return checked.ok ? '' : checked.message
  }
  const changeable = kafkas.filter(({ changed }) => changed === 'per-broker')
  expect(changeable.filter(({ key }) => refusalOf(key).includes('is not a config'))).toEqual([])
  expect(refusalOf('sasl.kerberos.min.time.before.relogin')).toBe('')
  for (const key of ['zookeeper.ssl.keystore.password', 'password.encoder.secret'])
    expect(refusalOf(key)).toContain('is a security setting')
})
