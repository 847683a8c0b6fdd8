/**
 * Commands say who is missing. A step that concerns a broker which is down is refused or names it, and while no controller is
 * active no command shows the past as the present.
 */
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { TestCluster } from '../../src/app/testkit/index.ts'
import { TransportFault } from '../../src/engine/ports/fault.ts'
import { type Ended, sluice } from '../processes/command.ts'
import { clientBehind, warningsTo } from '../unit/engine/client/start-cluster.ts'

let cluster: TestCluster

async function run(line: string, input = ''): Promise<Ended> {
  const [first = ''] = cluster.bootstrap.split(',')
  return sluice([...line.split(' '), '--bootstrap', first], { input })
}

beforeAll(async () => {
  cluster = await TestCluster.start({ brokers: 3, ports: 'auto' })
  await using client = cluster.client()
  await client.admin.createTopic('all', { assignments: [[3, 2, 1]] })
  await client.admin.createTopic('some', { assignments: [[1, 2]] })
  await cluster.waitForIsr('all', 3)
  await cluster.kill(3)
  await vi.waitUntil(async () => (await run('broker list')).stdout.includes('fenced'), patience)
})

const patience = { timeout: 60_000 }

afterAll(async () => {
  await cluster.close()
})

const move = JSON.stringify({ partitions: [{ topic: 'some', partition: 0, replicas: [1, 3] }] })

test.each([
  'topic create new',
  'topic alter all --partitions 2',
  'config set broker 3 log.cleaner.backoff.ms=100',
  'elect preferred',
  'reassign plan',
  'reassign apply -',
  'reassign status',
  'reassign throttle',
  'broker safe-to-stop 2',
  'broker drain 2',
  'broker decommission 2',
  'logdirs list --timeout 3s',
  'doctor',
])('with broker 3 down, %s names it', async (line) => {
  const { stdout, stderr } = await run(line, move)
  expect(stdout + stderr).toMatch(/broker 3\b|\b3: is down/i)
})

test('a topic that has nothing on that broker is made without a word of it', async () => {
  expect(await run('topic create own --replication-factor 1')).toMatchObject({ stderr: '' })
})

test('without an active controller, each command that shows metadata says so', async () => {
  await cluster.kill(2)
  const saysSo = /no (active controller|controller is active)/i
  await expect.poll(async () => (await run('broker list')).stderr, patience).toMatch(saysSo)
  const shown = [
    ...['broker describe 2', 'topic list', 'topic describe all', 'config get topic all'],
    ...[
      'features describe',
      'quota list',
      'mirror status',
      'reassign plan',
      'why broker 2',
      'doctor --no-loss some',
    ],
  ]
  const refused = ['broker safe-to-stop 1', 'quorum status', 'metadata ls', 'reassign status']
  const ofRights = ['user list', 'acl list'].map((one) => `${one} --timeout 2s`)
  for (const line of [...shown, ...refused.map((one) => `${one} --timeout 2s`), ...ofRights]) {
    const { stdout, stderr } = await run(line)
    expect([line, stdout + stderr]).toEqual([line, expect.stringMatching(saysSo)])
  }
  const { stdout } = await run('doctor --timeout 2s')
  expect(stdout.split('\n').filter((line) => line.startsWith('ok'))).toEqual([])
})

test('without an active controller, a call says so although the refusal of its broker comes too late', async () => {
  await using client = clientBehind(
    cluster,
    async (api, ask) => {
      if (api === 'describe-quorum') throw new TransportFault('timeout', 'no answer in time')
      return ask()
    },
    { logger: warningsTo(() => undefined) },
  )
  await expect(client.admin.describeQuorum({ timeoutMs: 3000 })).rejects.toThrow(
    'no active controller',
  )
})
