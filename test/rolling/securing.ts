/**
 * Enables TLS, authentication and ACLs on an open cluster with rolling restarts, and then disables them again, while a
 * program runs. The settings of the three rounds are read from `docs/operate/securing-a-running-cluster.md`.
 */
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { configFileOf } from '../../src/app/local-cluster/node-process.ts'
import { planNodes } from '../../src/app/local-cluster/plan.ts'
import { Client, type ClientOptions } from '../../src/app/sdk/index.ts'
import { readProperties, writeProperties } from '../../src/config/properties.ts'
import { SluiceError } from '../../src/client/errors.ts'
import { quietClient } from '../chaos/clients/quiet-client.ts'
import { until } from '../chaos/until.ts'
import { loadTopic } from './load.ts'
import { commandOf, thisBuild } from './releases.ts'
import { waitForHealthy, onCluster, type RollingFixture } from './fixture.ts'

const page = new URL('../../docs/operate/securing-a-running-cluster.md', import.meta.url)
const password = 'top-secret'
const program = 'billing'
const timeoutMs = 60_000

/** A node's configuration before the first round, and its actual ports, keyed by the ports that the guide uses. */
interface NodeSetup {
  readonly id: number
  readonly file: string
  readonly open: Readonly<Record<string, string>>
  readonly ports: Readonly<Record<string, number | undefined>>
}

/** The connection options for either the plaintext or the secured listeners. */
interface Access {
  /** The options for the program. */
  readonly client: ClientOptions
  /** The options for the operator: `admin` for the SDK, and `options` for the CLI. */
  readonly admin: ClientOptions
  readonly options: readonly string[]
}

interface Scenario extends RollingFixture {
  readonly machines: readonly NodeSetup[]
  /** The blocks of settings in the guide, one per round. */
  readonly rounds: readonly string[]
  readonly report: (line: string) => void
}

/** Runs the scenario, and returns the number of records. Rejects at the first failure. */
export async function runSecuring(report: (line: string) => void): Promise<number> {
  const blocks = (await readFile(page, 'utf8')).matchAll(/```properties\n(.*?)```/gs)
  const rounds = Array.from(blocks, ([, block = '']) => block)
  assert.equal(rounds.length, 3, 'the guide has three rounds')
  return onCluster({ build: thisBuild, isSplit: false }, async (fixture) => {
    const scenario = { ...fixture, rounds, report, machines: await nodeSetupsOf(fixture) }
    const { open, locked } = await prepare(scenario)
    await restartProgram(scenario, open)
    await roll(scenario, { round: 1, by: open })
    await grant(scenario, locked)
    await roll(scenario, { round: 2, by: locked, movesVoters: true })
    await restartProgram(scenario, locked)
    await roll(scenario, { round: 3, by: locked })
    await expectAccessDenied(open, locked)
    await roll(scenario, { round: 2, by: locked })
    await restartProgram(scenario, open)
    await roll(scenario, { round: 1, by: locked, movesVoters: true })
    await roll(scenario, { round: 0, by: open })
    return fixture.load.finish()
  })
}

async function nodeSetupsOf({ cluster }: RollingFixture): Promise<readonly NodeSetup[]> {
  const { nodes } = await cluster.status()
  const free = await planNodes({ nodeCount: nodes.length, isSplit: false, ports: 'auto' })
  const portOf = (address: string | null): number => Number(address?.split(':')[1])
  return Promise.all(
    nodes.map(async ({ id, dir, grpc, quorum }, index) => {
      const file = configFileOf(dir)
      const { grpc: secure, quorum: secureQuorum } = free[index]?.ports ?? {}
      const ports = { 7092: portOf(grpc), 7093: portOf(quorum), 7094: secure, 7095: secureQuorum }
      return { id, file, ports, open: readProperties(await readFile(file, 'utf8')) }
    }),
  )
}

/** Creates the certificates and the topic. */
async function prepare({
  machines,
  parent,
  client,
}: Scenario): Promise<{ readonly open: Access; readonly locked: Access }> {
  await commandOf(thisBuild, ['cert', 'ca', '--dir', parent])
  await commandOf(thisBuild, ['cert', 'issue', 'node', '--host', '127.0.0.1', '--dir', parent])
  await client.admin.createTopic(loadTopic, { partitions: 3 })
  const [ca, passwordFile] = [join(parent, 'ca.pem'), join(parent, 'password')]
  await writeFile(passwordFile, password)
  const at = (port: string): string =>
    machines.map(({ ports }) => `127.0.0.1:${ports[port] ?? 0}`).join()
  const plain = { bootstrap: at('7092') }
  const secure = { bootstrap: at('7094'), tls: { ca: await readFile(ca, 'utf8') } }
  return {
    open: { client: plain, admin: plain, options: ['--bootstrap', plain.bootstrap] },
    locked: {
      client: { ...secure, sasl: { username: program, password } },
      admin: { ...secure, sasl: { username: 'admin', password } },
      options: [
        '--bootstrap',
        secure.bootstrap,
        '--tls-ca',
        ca,
        '--user',
        'admin',
        '--password-file',
        passwordFile,
      ],
    },
  }
}

/**
 * Restarts the program with these connection options. It must resume where it stopped, whichever listener it used
 * before.
 */
async function restartProgram({ load }: Scenario, { client }: Access): Promise<void> {
  await load.finish()
  await load.start({ name: program, root: thisBuild.root, client })
  load.begin(program, ['write', 'read', 'commit', 'stream'])
  await load.waitForProgress()
}

/** Restarts the nodes one at a time with the settings of all rounds up to this one. */
async function roll(
  scenario: Scenario,
  {
    round,
    by,
    movesVoters,
  }: { readonly round: number; readonly by: Access; readonly movesVoters?: true },
): Promise<void> {
  const { machines, rounds, parent, cluster, load, report } = scenario
  await using operator = quietClient(by.admin, 'operator')
  for (const node of machines) {
    const text = rounds
      .slice(0, round)
      .join('\n')
      .replaceAll('/etc/sluice', parent)
      .replaceAll('…', password)
      .replaceAll(
        /(\/\/)?(?:0\.0\.0\.0|10\.0\.0\.(\d)):(\d+)/g,
        (_, slashes = '', id: string, port: string) => {
          // A listener URL refers to the node itself. Any other address refers to the node whose ID it ends with.
          const owner = slashes === '' ? machines[Number(id) - 1] : node
          return `${String(slashes)}127.0.0.1:${owner?.ports[port] ?? 0}`
        },
      )
    await writeFile(node.file, writeProperties({ ...node.open, ...readProperties(text) }))
    await cluster.stop(node.id)
    await cluster.start(node.id)
    await waitForHealthy(cluster, operator)
    for (const step of movesVoters === true ? ['remove-voter', 'add-voter'] : [])
      await commandOf(thisBuild, ['quorum', step, String(node.id), ...by.options])
    await load.waitForProgress()
  }
  report(round === 0 ? 'the nodes are open again' : `the nodes have the settings of round ${round}`)
}

/**
 * Creates the program's user and its ACLs. The write ACL is the one that `sluice acl suggest` prints after a denial.
 */
async function grant({ report }: Scenario, locked: Access): Promise<void> {
  await using operator = new Client(locked.admin)
  await operator.admin.users.set(program, password)
  const principal = `User:${program}`
  await operator.admin.acls.add([
    { principal, resourceType: 'topic', name: loadTopic, operation: 'read' },
    ...(['topic', 'group', 'transactional-id'] as const).map((resourceType) => ({
      principal,
      resourceType,
      name: `${program}-`,
      patternType: 'prefixed' as const,
      operation: 'all' as const,
    })),
  ])
  await using trial = quietClient(locked.client, 'trial')
  await until('the program is denied', timeoutMs, async () => {
    const failure: unknown = await trial
      .producer()
      .send(loadTopic, { value: '' })
      .catch((cause: unknown) => cause)
    return (
      (failure instanceof SluiceError &&
        /lacks the (permission|right) write/.test(failure.message)) ||
      undefined
    )
  })
  const aclCommand = `acl add --principal ${principal} --operation write --topic ${loadTopic}`
  const suggested = async (): Promise<string> =>
    commandOf(thisBuild, ['acl', 'suggest', ...locked.options])
  await until(
    'the ACL is suggested',
    timeoutMs,
    async () => (await suggested()).includes(`sluice ${aclCommand}\n`) || undefined,
  )
  await commandOf(thisBuild, [...aclCommand.split(' '), ...locked.options])
  assert.doesNotMatch(await suggested(), /--operation write/)
  report(`suggested and granted: sluice ${aclCommand}`)
}

async function expectAccessDenied(open: Access, locked: Access): Promise<void> {
  const { sasl: _login, ...withoutCredentials } = locked.client
  await using plain = quietClient({ ...open.client, connectTimeoutMs: 1000 }, 'plain')
  await using anonymous = quietClient(withoutCredentials, 'nameless')
  await using authenticated = quietClient(locked.client, 'known')
  await assert.rejects(plain.admin.listTopics(), { code: 'BROKER_UNREACHABLE' })
  await assert.rejects(anonymous.admin.listTopics(), { code: 'SASL_AUTHENTICATION_FAILED' })
  await assert.rejects(authenticated.admin.deleteTopic(loadTopic), {
    code: 'TOPIC_AUTHORIZATION_FAILED',
  })
}
