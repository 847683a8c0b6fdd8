/** Tests the connection limits, from the settings of each source to the admission of a connection. */
import { describe, expect, test } from 'vitest'
import { connectionLimitsOf } from '../../../../src/config/connection-limits.ts'
import { parseSettings } from '../../../../src/config/parse.ts'
import { connectionSettings } from '../../../../src/config/settings/connection-settings.ts'
import { checkConfig } from '../../../../src/cluster/controller/core/config/check.ts'
import { ConnectionQuotas } from '../../../../src/protocol/listener/connection-quotas.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { waitTimeoutMs } from '../grpc/fixture.ts'

type Values = Record<string, string>
const sources = ['file', 'broker', 'cluster'] as const

/** A broker with the listeners CLIENT, which brokers use, and OUTSIDE. */
function broker(values: Values, source: (typeof sources)[number] = 'cluster', isOnly = false) {
  const listeners = 'CLIENT://127.0.0.1:1,OUTSIDE://127.0.0.1:2,CONTROLLER://127.0.0.1:3'
  const parsed = parseSettings([
    { source: 'file', values: { listeners, ...(source === 'file' && values) } },
  ])
  if (!parsed.ok) throw new Error(JSON.stringify(parsed))
  const resource = { type: source === 'broker' ? 'broker' : 'cluster', name: '1' } as const
  for (const [key, value] of Object.entries(values))
    expect(checkConfig(resource, key, value)).toMatchObject({ ok: true })
  const configs = new Map([[{ file: '', broker: 'broker/1', cluster: 'cluster/' }[source], values]])
  const node = { nodeId: 1, settings: parsed.settings }
  const time = { nowMs: 10_000 }
  const quotas = new ConnectionQuotas({ nowMs: () => time.nowMs } as Clock)
  const admit = (name = 'OUTSIDE', address = '10.0.0.1') => {
    const limits = connectionLimitsOf({ configs }, node, { name, isOnlyBrokerListener: isOnly })
    return quotas.admit(name, address, limits)
  }
  /** Opens connections until one is rejected, but at most 50. */
  const fill = (name?: string, address?: string) =>
    Array.from({ length: 50 }, () => admit(name, address)).filter((admission) => admission.ok)
  return { admit, fill, time }
}

const examples: Values = { 'max.connections.per.ip.overrides': '10.0.0.1:2' }
const keys = [
  ...Object.keys(connectionSettings),
  'listener.name.outside.max.connections',
  'listener.name.OUTSIDE.max.connection.creation.rate',
]

describe.each(sources)('set in the %s', (source) => {
  test.each(keys)('%s limits connections, names itself and frees its capacity', (key) => {
    const { admit, fill, time } = broker({ [key]: examples[key] ?? '2' }, source)
    for (let round = 0; round < 10; round++) {
      const open = fill()
      // A rate admits a burst of one second, one connection that is paid for later, and one second of waiting ones.
      expect(open.map(({ delayMs }) => delayMs)).toEqual(
        key.endsWith('rate') ? [0, 0, 0, 500, 1000] : [0, 0],
      )
      expect(JSON.stringify(admit())).toContain(key.toLowerCase())
      for (const { release } of open) release()
      time.nowMs += 5000
    }
  })
})

test.each(keys)('an invalid %s is rejected', (key) => {
  for (const value of ['-1', 'many', '10.0.0.1:'])
    expect(checkConfig({ type: 'cluster', name: '' }, key, value)).toMatchObject({ ok: false })
})

test('there is no limit by default', () => {
  expect(broker({}).fill()).toHaveLength(50)
})

test.each(['max.connections', 'max.connection.creation.rate'])(
  'the inter-broker listener is exempt from %s unless it is the only one',
  (key) => {
    expect(broker({ [key]: '0' }).fill('CLIENT')).toHaveLength(50)
    expect(broker({ [key]: '0' }, 'cluster', true).fill('CLIENT')).toEqual([])
  },
)

test('an address has one count across listeners and spellings, and does not affect others', () => {
  const { admit, fill } = broker({
    'max.connections.per.ip': '2',
    'max.connections.per.ip.overrides': '[2001:DB8:0::1]:3, 2001:db8::2:0',
  })
  expect(admit('CLIENT', '::ffff:10.0.0.1').ok).toBe(true)
  const addresses = ['10.0.0.1', '10.0.0.2', '2001:db8::1', '2001:db8::2']
  expect(addresses.map((address) => fill('OUTSIDE', address).length)).toEqual([1, 2, 3, 0])
})

test('an override can name a host', async () => {
  const { admit } = broker({
    'max.connections.per.ip': '0',
    'max.connections.per.ip.overrides': 'localhost:1',
  })
  await expect.poll(() => admit('OUTSIDE', '127.0.0.1').ok, { timeout: waitTimeoutMs }).toBe(true)
  expect([admit('OUTSIDE', '127.0.0.1').ok, admit().ok]).toEqual([false, false])
})
