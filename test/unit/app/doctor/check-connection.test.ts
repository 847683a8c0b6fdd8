/** Tests how `sluice doctor connect` diagnoses the addresses that brokers advertise. */
import { expect, test } from 'vitest'
import { type AdvertisedBroker, type ProbeResult } from '../../../../src/app/doctor/probe-port.ts'
import { checkConnection } from '../../../../src/app/doctor/check-connection.ts'
import { type Finding } from '../../../../src/app/doctor/finding.ts'
import { addressText } from '../../../../src/client/core/address.ts'

const clusterId = 'N5Xdxw6DklsApQ0xCnzXUA'

/**
 * Returns the findings for a client that bootstraps from `kafka.example:7092`. `others` overrides what is found at
 * advertised addresses.
 */
async function findingsOf(
  brokers: readonly AdvertisedBroker[],
  others: Readonly<Record<string, ProbeResult>> = {},
): Promise<readonly Finding[]> {
  const cluster: ProbeResult = { type: 'cluster', clusterId, brokers }
  const found = await checkConnection(
    { host: 'kafka.example', port: 7092 },
    {
      timeoutMs: 1,
      probe: async (address) => Promise.resolve(others[addressText(address)] ?? cluster),
    },
  )
  return found
}

test('a cluster passes if all brokers are reachable at their advertised addresses', async () => {
  const found = await findingsOf([{ id: 1, host: 'kafka-1.example', port: 7092 }])
  expect(found.map(({ isOk }) => isOk)).toEqual([true, true])
})

test.each<[string, AdvertisedBroker, ProbeResult | undefined, RegExp]>([
  [
    'localhost, advertised to other hosts',
    { id: 2, host: 'localhost', port: 7092 },
    undefined,
    /localhost:7092, which is a loopback address: set advertised\.listeners of broker 2/,
  ],
  [
    'a wildcard address',
    { id: 2, host: '0.0.0.0', port: 7092 },
    undefined,
    /0\.0\.0\.0:7092, which is a wildcard address: set advertised\.listeners/,
  ],
  [
    'a name that only resolves inside a container network',
    { id: 2, host: 'node-2', port: 7092 },
    { type: 'unresolved', text: 'ENOTFOUND' },
    /node-2:7092, which cannot be resolved here \(ENOTFOUND\): set advertised\.listeners .* DNS\.$/,
  ],
  [
    'a port that was not published',
    { id: 2, host: 'node-2', port: 7092 },
    { type: 'refused', text: 'ECONNREFUSED' },
    /no process is listening\): if the broker runs, set advertised\.listeners .*published port/,
  ],
  [
    'an address behind a firewall',
    { id: 2, host: '10.0.0.2', port: 7092 },
    { type: 'silent', text: 'no connection within 3000 ms' },
    /does not respond \(no connection within 3000 ms\): allow the traffic/,
  ],
  [
    'a broker of another cluster',
    { id: 2, host: 'node-2', port: 7092 },
    { type: 'cluster', clusterId: 'another', brokers: [] },
    /belongs to another cluster \(another\): set advertised\.listeners/,
  ],
])('%s: the finding says what to change', async (_, broker, found, expected) => {
  const others = found === undefined ? {} : { [addressText(broker)]: found }
  const [bootstrap, finding] = await findingsOf([broker], others)
  expect(bootstrap?.isOk).toBe(true)
  expect(finding).toMatchObject({ isOk: false, check: 'broker-2' })
  expect(finding?.message).toMatch(expected)
})

test('two brokers that advertise the same address are reported', async () => {
  const found = await findingsOf([
    { id: 1, host: 'proxy.example', port: 7092 },
    { id: 2, host: 'proxy.example', port: 7092 },
  ])
  expect(found.map(({ isOk }) => isOk)).toEqual([true, false, false])
  expect(found[1]?.message).toContain('is also advertised by broker 2')
})
