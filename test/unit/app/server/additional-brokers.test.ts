/** Tests the settings derived for the additional broker processes of a node (`broker.processes`). */
import { expect, test } from 'vitest'
import { readConfig } from '../../../../src/app/config/read-config.ts'
import { planAdditionalBrokers } from '../../../../src/app/server/broker-supervisor.ts'

async function plan(...set: readonly string[]): Promise<ReturnType<typeof planAdditionalBrokers>> {
  return planAdditionalBrokers((await readConfig({ set: ['broker.processes=3', ...set] })).settings)
}

test('additional brokers get separate IDs, ports and directories, and are not controllers', async () => {
  const [, last] = await plan(
    'node.id=7',
    'log.dirs=/a/,/b',
    'advertised.listeners=CLIENT://[::1]:443',
  )
  expect(last).toMatchObject({
    'node.id': 2007,
    'broker.host.id': 7,
    'process.roles': ['broker'],
    listeners: ['CLIENT://127.0.0.1:7292'],
    'advertised.listeners': ['CLIENT://[::1]:643'],
    'log.dirs': ['/a/broker-2007', '/b/broker-2007'],
    'metadata.log.dir': '/metadata/broker-2007',
  })
})

test('a node without the broker role has no additional brokers', async () => {
  expect(await plan('process.roles=controller')).toEqual([])
})

test.each([
  ['listeners=CLIENT://127.0.0.1:65400', /the port 65600/],
  ['node.id=2147483000', /choose a smaller node.id/],
  ['broker.host.id=1', /first node of a host/],
])('%s is rejected together with broker.processes', async (setting, expected) => {
  await expect(plan(setting)).rejects.toThrow(expected)
})
