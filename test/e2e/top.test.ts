/** `sluice top` and `sluice doctor` name real clients of both protocols, also at the connection limit. */
// @module-tag release
import { Kafka, logLevel } from 'kafkajs'
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { type ClientsView } from '../../src/protocol/http/core/client-views.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'

test('clients are ranked, and the one that holds all connections is named and limited', async () => {
  await using running = await startTemporaryCluster({ nodeCount: 1, set: ['max.connections=20'] })
  const { bootstrap } = running
  const cli = async (...args: string[]) => sluice([...args, '--bootstrap', bootstrap])
  const first = async (sort: string) =>
    (JSON.parse((await cli('top', '--json', '--sort', sort)).stdout) as ClientsView).clients[0]
  await using open = new AsyncDisposableStack()
  const billing = open.use(new Client({ bootstrap, clientId: 'billing' }))
  await billing.admin.createTopic('t', { partitions: 1 })
  await billing.producer().send('t', { value: Buffer.alloc(500_000) })
  for (const sort of ['bytes', 'producer-ids'])
    expect(await first(sort)).toMatchObject({
      user: 'ANONYMOUS',
      clientId: 'billing',
      address: '127.0.0.1',
    })

  const kafka = new Kafka({
    brokers: [bootstrap],
    clientId: 'leaky',
    logLevel: logLevel.NOTHING,
    retry: { retries: 0 },
    connectionTimeout: 30_000,
  })
  const leak = async (): Promise<void> => {
    for (let count = 0; count < 30; count++)
      await open.adopt(kafka.admin(), async (admin) => admin.disconnect()).connect()
  }
  await expect(leak()).rejects.toThrow(/connection/i)
  expect(await first('connections')).toMatchObject({ clientId: 'leaky' })
  const { status, stdout } = await cli('doctor')
  const [, command = ''] =
    /^BAD +Client "leaky".*limit is reached.*: sluice (.*)$/m.exec(stdout) ?? []
  expect(status).toBe(1)
  expect(command).toContain('127.0.0.1')
  expect(await cli(...command.split(' '))).toMatchObject({ status: 0 })
  expect((await cli('topic', 'list')).stderr).toContain('The broker is at a connection limit')
})
