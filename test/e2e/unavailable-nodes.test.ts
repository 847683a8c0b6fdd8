/**
 * CLI commands report unavailable nodes. An operation that involves an out-of-sync or stopped broker is rejected
 * or names that broker. While a coordinator or the active controller is down, no command presents stale or partial
 * state as current and complete. Each test names the cluster state that it needs. In file order, the tests share one
 * cluster.
 */
import { Command } from 'commander'
import { afterAll, expect, test } from 'vitest'
import { commands } from '../../src/app/cli/command-table.ts'
import { type Client } from '../../src/app/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { TransportFault } from '../../src/ports/fault.ts'
import { mapBounded } from '../../src/runtime/semaphore.ts'
import { waitForMetadata } from '../processes/wait-for-metadata.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import { interceptedClient, warningsTo } from '../integration/client/start-cluster.ts'

/**
 * The expected result of a command: it names broker 3, succeeds because the state does not affect it, or is not run
 * (`-`).
 */
type Expected = 'names' | 'done' | '-'

/**
 * Each command, with its expected result when broker 3 is out of sync, or is down. Together the
 * commands leave the cluster unchanged.
 */
// prettier-ignore
const steps: readonly (readonly [line: string, behind: Expected, down: Expected])[] = [
  ['elect preferred --topic all',                      'names', 'names'],
  ['broker safe-to-stop 2',                            'names', 'names'],
  ['doctor --timeout 1s',                              'names', 'names'],
  ['top --broker 3 --timeout 1s',                      '-',     'names'],
  ['doctor --no-loss all',                             'names', 'names'],
  ['reassign plan',                                    'done',  'names'],
  ['reassign throttle',                                'done',  'names'],
  ['reassign apply -',                                 'names', 'names'],
  ['reassign status',                                  'names', 'names'],
  ['reassign cancel',                                  'done',  'done'],
  ['broker drain 2 --no-wait',                         'names', 'names'],
  ['broker decommission 2 --timeout 500ms',            'names', 'names'],
  ['broker drain 1',                                   '-',     'names'], // too few brokers would remain
  ['broker undrain 2',                                 'done',  'done'],
  ['reassign cancel',                                  'done',  'done'],
  ['topic create new --replication-factor 4',          'done',  'names'],
  ['topic alter new --partitions 2',                   'done',  'names'],
  ['topic delete new',                                 'done',  'done'],
  ['config set broker 3 log.cleaner.backoff.ms=100',   'done',  'names'],
  ['config unset broker 3 log.cleaner.backoff.ms',     'done',  'names'],
  ['logdirs list --timeout 400ms',                     'done',  'names'],
  ['logdirs move all-0 --broker 3 --to /x --timeout 400ms', '-',     'names'],
  ['logdirs erase --broker 3 --timeout 400ms',         '-',     'names'],
  ['user set ann --new-password-file package.json',    'done',  'done'],
  ['quota set user ann producer_byte_rate=1000',       'done',  'done'],
]

/** Commands that show coordinator state, grouped by the internal topic that stores that state. */
const coordinatorCommands = Object.entries({
  __consumer_offsets: [
    'group list',
    'group describe g',
    'group lag g',
    'why group g',
    'streams describe g',
  ],
  __transaction_state: [
    'transaction list',
    'transaction find-hanging',
    'transaction describe tx',
    'why transaction tx',
  ],
  __scheduled: ['scheduled list', 'scheduled list all', 'schedule list', 'dlq list all'],
  _schemas: [
    'schema list',
    'schema show s',
    'schema config',
    'schema check s package.json --type JSON',
  ],
}).flatMap(([topic, lines]) => lines.map((line) => ({ line, topic })))

/** The other commands that show cluster state. */
const controllerCommands = [
  ...['broker list', 'broker describe 2', 'broker safe-to-stop 1', 'logdirs list'],
  ...['topic list', 'topic describe all', 'config get topic all', 'features describe'],
  ...['quota list', 'user list', 'acl list', 'acl suggest', 'mirror status'],
  ...['table list', 'table describe all', 'connector list'],
  ...['reassign plan', 'reassign status', 'reassign throttle'],
  ...['why broker 2', 'why topic all', 'why controller', 'doctor', 'doctor --no-loss all'],
  ...['quorum status', 'quorum replication'],
  ...['metadata ls', 'metadata cat /brokers/1', 'metadata tree', 'metadata find'],
]

/** Commands without a row above, grouped by the reason. A name also covers its subcommands. */
const withoutRow = Object.values({
  'they do not contact a cluster': [
    'dev',
    'start',
    'format',
    'random-uuid',
    'config show',
    'cluster',
    'cert',
    'log',
    'backup describe',
    'backup list',
    'backup status',
    'backup verify',
    'quorum recover',
  ],
  'they contact each address directly, and report those that fail': [
    'console',
    'doctor connect',
    'doctor migrate',
  ],
  'they run on one leader or on the active controller, or they fail': [
    ...['produce', 'consume'],
    ...['bench', 'backup restore', 'topic delete-records', 'transaction abort', 'streams reset'],
    ...['group reset-offsets', 'group delete', 'group delete-offsets', 'queue purge'],
    ...['queue pause', 'queue resume', 'queue limits', 'job get', 'job list', 'job cancel'],
    ...['job counts', 'job retry', 'job show', 'broker demote', 'broker reinstate'],
    ...['scheduled cancel', 'scheduled deliver', 'dlq retry', 'dlq delete', 'elect unclean'],
    ...['apply', 'export', 'quorum restore-metadata', 'streams replay'],
    ...['schedule set', 'schedule pause', 'schedule resume', 'schedule remove'],
    ...['schedule edit', 'schedule describe', 'schedule run'],
    ...[
      'schema takeover',
      'schema add',
      'schema delete',
      'user remove',
      'acl add',
      'acl remove',
      'quota unset',
    ],
    ...['table flush', 'table resume', 'table rebuild', 'table erase', 'table delete'],
    ...['mirror start', 'mirror promote', 'mirror restart', 'mirror stop'],
    ...['connector source', 'connector sink', 'connector resnapshot', 'connector remove'],
  ],
  'the tests of cluster/controller/core/feature and cluster/raft/core/voter-change.ts cover them': [
    'features upgrade',
    'features downgrade',
    'quorum add-voter',
    'quorum remove-voter',
  ],
}).flat()

const polling = { timeout: 60_000 }
let cluster: TestCluster
let client: Client

/** The states of the cluster, each with the transition from the previous state. */
const transitions = [
  ['healthy', startCluster],
  ['broker 3 out of sync', throttleBroker3],
  ['broker 3 down', stopBroker3WithCoordinators],
  ['no controller', stopController],
] as const
let stateIndex = -1

/** Brings the cluster into a state. A cluster that is already past that state is replaced. */
async function reach(state: (typeof transitions)[number][0]): Promise<void> {
  const target = transitions.findIndex(([name]) => name === state)
  if (stateIndex > target) await closeCluster()
  for (const [, transition] of transitions.slice(stateIndex + 1, target + 1)) {
    await transition()
    stateIndex += 1
  }
}

async function startCluster(): Promise<void> {
  const single = ['offsets.topic', 'transaction.state.log', 'scheduled.topic']
  const settings = Object.fromEntries(single.map((name) => [`${name}.replication.factor`, 1]))
  cluster = await TestCluster.start({ brokers: 4, ports: 'auto', settings })
  client = cluster.client()
  await client.admin.createTopic('all', { assignments: [[3, 2, 1]] })
  await cluster.waitForIsr('all', 3)
}

async function closeCluster(): Promise<void> {
  if (stateIndex >= 0) await cluster.close()
  stateIndex = -1
}

afterAll(closeCluster)

/** A reassignment plan that removes broker 2 and keeps broker 3. */
const plan = JSON.stringify({ partitions: [{ topic: 'all', partition: 0, replicas: [3, 4, 1] }] })

async function run(line: string): Promise<CommandResult> {
  const [first = ''] = cluster.bootstrap.split(',')
  return sluice([...line.split(' '), '--bootstrap', first], { input: `${plan}\n` })
}

/**
 * Checks the output of a command. A command with a short `--timeout` is retried, because on a busy host it may time out
 * before its first response.
 */
async function expectOutput(line: string, pattern: RegExp): Promise<void> {
  const outputOf = async (): Promise<string> => {
    const { status, stdout, stderr } = await run(line)
    return `status ${String(status)}\n${stdout}${stderr}`
  }
  if (line.includes('--timeout'))
    await expect.poll(outputOf, { ...polling, message: line }).toMatch(pattern)
  else expect.soft(await outputOf(), line).toMatch(pattern)
}

async function expectSteps(column: 1 | 2): Promise<void> {
  const pattern = {
    names: /broker 3\b|\b3: (down|\S+ %)/i,
    done: /^status 0\n/,
  }
  for (const { 0: line, [column]: expected } of steps) {
    if (expected === '-') continue
    await waitForMetadata(client, column === 2 ? 3 : undefined)
    await expectOutput(line, pattern[expected])
  }
}

async function killBroker3(): Promise<void> {
  await cluster.kill(3)
  await expect.poll(async () => (await run('broker list')).stdout, polling).toContain('fenced')
}

test('every command has a row in this file, or a reason for having none', async () => {
  const program = new Command('sluice')
  for (const { load } of Object.values(commands)) (await load()).addCommand(program)
  const names = program.commands.flatMap((one) =>
    one.commands.length === 0
      ? one.name()
      : one.commands.map((sub) => `${one.name()} ${sub.name()}`),
  )
  const lines = [
    ...steps.map(([line]) => line),
    ...coordinatorCommands.map(({ line }) => line),
    ...controllerCommands,
  ]
  const begins = (text: string, words: string): boolean => `${text} `.startsWith(`${words} `)
  const hasRow = (name: string): boolean =>
    lines.some((line) => begins(line, name)) || withoutRow.some((words) => begins(name, words))
  expect(names.filter((name) => !hasRow(name))).toEqual([])
})

async function throttleBroker3(): Promise<void> {
  await killBroker3()
  // At this rate, the broker needs most of an hour to catch up.
  await expectOutput('reassign throttle 1kB', /^status 0/)
  await client.admin.alterConfig(
    { type: 'topic', name: 'all' },
    { 'leader.replication.throttled.replicas': '*' },
  )
  const producer = client.producer({ compression: 'none' })
  for (let count = 0; count < 6; count++)
    await producer.send('all', { value: new Uint8Array(600_000) })
  await cluster.start(3)
}

test(
  'with broker 3 out of sync, every operation that depends on it names it',
  { tags: 'release' },
  async () => {
    await reach('broker 3 out of sync')
    await expectSteps(1)
  },
)

async function stopBroker3WithCoordinators(): Promise<void> {
  await expectOutput('reassign throttle none', /^status 0/)
  await moveCoordinatorsTo3()
  await killBroker3()
}

test(
  'with broker 3 down, every operation that depends on it names it',
  { tags: 'release' },
  async () => {
    await reach('broker 3 down')
    await expectSteps(2)
  },
)

/** Creates the internal topics of all coordinators, with broker 3 as their only replica. */
async function moveCoordinatorsTo3(): Promise<void> {
  const { admin } = client
  await admin.createTopic('_schemas', {
    assignments: [[3]],
    config: { 'cleanup.policy': 'compact' },
  })
  await Promise.all([
    admin.schemas.takeOver(),
    admin.groups.resetOffsets('g', 'earliest', { topic: 'all' }),
    client
      .producer({ transactionalId: 'tx' })
      .transaction(async (open) => open.send('all', { value: 'now' })),
    client.producer().send('all', { value: 'later', delayMs: 3_600_000 }),
  ])
  await waitForMetadata(client)
  const { topics } = await admin.describeCluster({ topics: 'all' })
  await admin.reassignments.start(
    topics
      .filter(({ name }) => name.startsWith('__'))
      .flatMap(({ name, partitions }) =>
        partitions.map(({ partition }) => ({ topic: name, partition, replicas: [3] })),
      ),
  )
  await cluster.waitUntil(async () => (await admin.reassignments.list()).length === 0)
}

test(
  'creating a topic with no replica on the stopped broker prints no warning',
  { tags: 'release' },
  async () => {
    await reach('broker 3 down')
    expect(await run('topic create own --replication-factor 1')).toMatchObject({ stderr: '' })
  },
)

test(
  'while a coordinator is down, commands that show its state fail and name its topic',
  { tags: 'release' },
  async () => {
    await reach('broker 3 down')
    await mapBounded(5, coordinatorCommands, async ({ line, topic }) =>
      expectOutput(
        `${line} --timeout 400ms`,
        new RegExp(`^status [13]\\n[^]*no leader: sluice topic describe ${topic}\\n$`),
      ),
    )
    await expectOutput('doctor --timeout 1s', /^BAD +Could not list open transactions/m)
  },
)

const noController = /no (active controller|controller is active)/i

async function stopController(): Promise<void> {
  await cluster.kill(2)
  await expect.poll(async () => (await run('broker list')).stderr, polling).toMatch(noController)
}

test(
  'without an active controller, every command that shows state reports that',
  { tags: 'release' },
  async () => {
    await reach('no controller')
    const lines = [...controllerCommands, ...coordinatorCommands.map(({ line }) => line)]
    await mapBounded(5, lines, async (line) =>
      expectOutput(`${line} --timeout 400ms`, noController),
    )
    // With --json, stdout is unchanged and stderr holds one JSON value, even when the command fails.
    const warning = {
      code: 'NO_ACTIVE_CONTROLLER',
      message: expect.stringMatching(noController) as string,
    }
    const [listed, failed] = await Promise.all([
      run('topic list --json'),
      run('broker describe 9 --json'),
    ])
    expect(JSON.parse(listed.stdout)).toContainEqual(expect.objectContaining({ name: 'all' }))
    expect([listed.status, JSON.parse(listed.stderr)]).toEqual([0, { warning }])
    expect(JSON.parse(failed.stderr)).toEqual({ error: expect.any(Object) as object, warning })
    const { stdout } = await run('doctor --timeout 2s')
    expect(stdout.split('\n').filter((line) => line.startsWith('ok'))).toEqual([])
  },
)

test(
  'a call reports the missing controller even if its request to the broker times out',
  { tags: 'release' },
  async () => {
    await reach('no controller')
    await using behind = interceptedClient(
      cluster,
      async (api, forward) => {
        if (api === 'describe-quorum') throw new TransportFault('timeout', 'no answer in time')
        return forward()
      },
      { logger: warningsTo(() => undefined) },
    )
    await expect(behind.admin.describeQuorum({ timeoutMs: 3000 })).rejects.toThrow(
      'no active controller',
    )
  },
)
