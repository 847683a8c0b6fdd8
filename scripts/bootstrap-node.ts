/**
 * `./scripts/bootstrap-node`: one node on a machine of its own. Says what it will do, then formats, joins and
 * starts; what is done already is left alone, so that running it again changes nothing.
 */
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { createConnection } from 'node:net'
import { networkInterfaces } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { clusterId, directoryId, epoch, nodeId, offset } from '../src/base/id.ts'
import { pairOf, readConfig } from '../src/app/config/read-config.ts'
import { fullDisks } from '../src/app/local-cluster/disk-room.ts'
import {
  configFileOf,
  logFileOf,
  spawnNode,
  waitForReady,
} from '../src/app/local-cluster/node-process.ts'
import { firstUsedPort } from '../src/app/local-cluster/plan.ts'
import { type ProcessIdentity, stateOf } from '../src/app/local-cluster/process-identity.ts'
import { storagePorts } from '../src/app/server/storage-ports.ts'
import { protocolVersions } from '../src/core/api/hello.ts'
import { type DescribeQuorumResponse } from '../src/core/api/quorum.ts'
import { readProperties, writeProperties } from '../src/core/config/properties.ts'
import { type Settings } from '../src/core/config/settings.ts'
import { nodeCallerLogin } from '../src/edge/grpc/login/node-caller.ts'
import { GrpcTransport } from '../src/edge/grpc/transport.ts'
import { openNodeTls } from '../src/edge/tls/node-tls.ts'
import { clusterAt } from '../src/engine/node/directories.ts'
import { formatNode } from '../src/engine/node/format-node.ts'

const help = `Sets up a node on this machine and starts it in the background.

  ./scripts/bootstrap-node --id 1                        the first node: a cluster by itself
  ./scripts/bootstrap-node --id 2 --seed 10.0.0.1:7093   joins as a broker; the seed is any node that runs

  --host ADDRESS   what others are told (default: the address that reaches the seed)
  --port PORT      for clients and brokers (default 7092); quorum is one more, HTTP twelve less
  --dir DIR        configuration, log and data (default .sluice/node-ID)
  --settings FILE  settings that the nodes share: encryption, logins, rights. The file of another node will do
  --set KEY=VALUE  one more, or another value, such as this node's ssl.keystore.location (repeatable)
  --dry-run        only says what it would do`

const readyMsMax = 120_000
const answerMsMax = 10_000
/** A node that runs asks the quorum for news several times a second. */
const aliveMsMax = 5000
const defaultPort = 7092
/** The keys that this command decides, by its other options. */
const ownKeys =
  /^(node\.id|broker\.id|process\.roles|(advertised\.)?listeners|http\.listener|controller\.quorum\.(voters|bootstrap\.servers)|log\.dirs?|metadata\.log\.dir)$/

interface Wanted {
  readonly id: number
  readonly seed: Address | undefined
  /** Absent when the command does not say. */
  readonly host: string | undefined
  readonly port: number | undefined
  readonly dir: string
  readonly isDryRun: boolean
  /** Path of the settings that the nodes share. */
  readonly shared: string | undefined
  readonly set: readonly string[]
}

process.exitCode = await main()

async function main(): Promise<number> {
  try {
    const wanted = read()
    if (wanted === undefined) console.log(help)
    else await bootstrap(wanted)
    return 0
  } catch (cause) {
    console.error(`bootstrap-node: ${cause instanceof Error ? cause.message : String(cause)}`)
    return 1
  }
}

async function bootstrap(wanted: Wanted): Promise<void> {
  const { id, dir, isDryRun } = wanted
  const isNew = !(await isThere(configFileOf(dir)))
  if (!isNew) await requireSame(wanted)
  const running = await processOf(dir)
  if (running !== undefined) {
    console.log(`Node ${id} runs already (process ${running.pid}, ${dir}). Nothing was changed.`)
    return
  }
  if (isNew) await prepare(wanted)
  else console.log(`Node ${id} is set up in ${dir}: it is started as it is.`)
  if (isDryRun) return
  const started = spawnNode(dir)
  await writeFile(processFileOf(dir), JSON.stringify(started.identity))
  // A broker may come before its quorum; then it waits, and this command with it.
  await waitForReady(started, { limitMs: readyMsMax, hasQuorum: async () => Promise.resolve(true) })
  console.log(`Node ${id} is ready (process ${started.identity.pid}, log ${logFileOf(dir)}).`)
  console.log(`To stop it: kill ${started.identity.pid}. To start it again: the same command.`)
  for (const sentence of await fullDisks([{ id, dir }])) console.log(sentence)
}

/** Refuses options that a node which is set up already would not follow. */
async function requireSame(wanted: Wanted): Promise<void> {
  const { id, host, port, dir } = wanted
  const file = configFileOf(dir)
  const { settings } = await readConfig({ file })
  if (settings['node.id'] !== id)
    throw new Error(`${dir} belongs to node ${settings['node.id']}: choose another --dir`)
  const written = readProperties(await readFile(file, 'utf8'))
  const [other] =
    Object.entries(await givenValues(wanted)).find(([key, value]) => written[key] !== value) ?? []
  if (other !== undefined)
    throw new Error(
      `node ${id} is set up already, with another ${other}: leave it out, or change ${file}`,
    )
  const { listeners, 'advertised.listeners': told } = settings
  const isSame =
    (port === undefined || listeners.some((one) => one.endsWith(`:${port}`))) &&
    (host === undefined || told.some((one) => one.includes(`//${bracketed(host)}:`)))
  if (isSame) return
  throw new Error(
    `node ${id} is set up already, with another --host or --port: leave them out, or change ${file}`,
  )
}

/** Prints what is to be done, then writes the configuration and formats the directories. */
async function prepare(wanted: Wanted): Promise<void> {
  const { id, seed, port = defaultPort, dir, isDryRun } = wanted
  const needed = { grpc: port, http: port - 12, ...(seed === undefined && { quorum: port + 1 }) }
  const used = await firstUsedPort([{ ports: needed }])
  if (used !== undefined)
    throw new Error(`port ${used} is in use on this machine: choose others with --port`)
  const isFirst = seed === undefined
  const given = await givenValues(wanted)
  const between = given['inter.broker.listener.name']?.trim() ?? 'CLIENT'
  const controller = given['controller.listener.names']?.split(',')[0]?.trim() ?? 'CONTROLLER'
  const listenersAt = (host: string): string =>
    [
      `${between}://${host}:${port}`,
      ...(isFirst ? [`${controller}://${host}:${port + 1}`] : []),
    ].join(',')
  const asker = askerOf(await settingsOf({ ...given, listeners: listenersAt('0.0.0.0') }), id)
  const found = isFirst ? undefined : await meet(seed, asker)
  const host = wanted.host ?? found?.localAddress ?? ownAddress()
  const data = join(dir, 'data')
  const ports = storagePorts()
  // Directories without a configuration are of a run that was interrupted: it goes on where that one ended.
  const known = await clusterAt(ports.files, join(data, 'metadata'))
  const cluster = known ?? found?.clusterId ?? ports.entropy.uuid()
  if (found !== undefined && found.clusterId !== cluster)
    throw new Error(
      `${dir} is of cluster ${cluster}, the seed of ${found.clusterId}: take another --dir`,
    )
  const quorum = found?.controllers ?? [{ host, port: port + 1 }]
  const values: Readonly<Record<string, string>> = {
    ...given,
    'node.id': String(id),
    'process.roles': isFirst ? 'broker,controller' : 'broker',
    listeners: listenersAt('0.0.0.0'),
    'advertised.listeners': listenersAt(bracketed(host)),
    'http.listener': `127.0.0.1:${needed.http}`,
    'controller.quorum.bootstrap.servers': quorum.map(nameOf).join(','),
    'log.dirs': join(data, 'records'),
    'metadata.log.dir': join(data, 'metadata'),
  }
  console.log(
    seed === undefined
      ? `Node ${id} begins cluster ${cluster} as broker and controller:`
      : `Node ${id} joins cluster ${cluster} as a broker:`,
  )
  console.log(`  others reach it at ${bracketed(host)}:${port} (another address: --host)`)
  console.log(`  configuration, log and data are in ${dir}, which is formatted first`)
  if (isDryRun) return
  const settings = await settingsOf(values)
  await mkdir(data, { recursive: true })
  const self = {
    nodeId: nodeId(id),
    directoryId: directoryId(ports.entropy.uuid()),
    endpoint: { listener: controller, host, port: port + 1 },
  }
  await formatNode({
    ports,
    settings,
    clusterId: clusterId(cluster),
    nodeId: nodeId(id),
    initialControllers: seed === undefined ? [self] : [],
    ignoreFormatted: true,
  })
  // Written last: a node that has this file is set up. A setting may be a password.
  const text = `# Made by scripts/bootstrap-node\n${writeProperties(values)}`
  await writeFile(configFileOf(dir), text, { mode: 0o600 })
}

type Values = Readonly<Record<string, string>>

/** The values of `--settings` and `--set`. */
async function givenValues({ shared, set }: Wanted): Promise<Values> {
  const pairs = set.map(pairOf)
  const [decided] = pairs.find(([key]) => ownKeys.test(key)) ?? []
  if (decided !== undefined)
    throw new Error(
      `${decided} follows from --id, --seed, --host, --port and --dir: leave it out of --set`,
    )
  const inFile = shared === undefined ? {} : readProperties(await readFile(shared, 'utf8'))
  return Object.fromEntries([
    ...Object.entries(inFile).filter(([key]) => !ownKeys.test(key)),
    ...pairs,
  ])
}

async function settingsOf(values: Values): Promise<Settings> {
  const set = Object.entries(values).map(([key, value]) => `${key}=${value}`)
  return (await readConfig({ set })).settings
}

/** Calls other nodes as the new one will: with its certificate and its login. */
interface Asker {
  readonly id: number
  readonly settings: Settings
  readonly transport: GrpcTransport
}

/** Throws when the certificates cannot be used. */
function askerOf(settings: Settings, id: number): Asker {
  const { clock, telemetry } = storagePorts()
  const callerTls = openNodeTls(settings, { clock, telemetry }).caller
  const callerLogin = nodeCallerLogin(settings)
  return {
    id,
    settings,
    transport: new GrpcTransport({ clock, telemetry, callerTls, callerLogin }),
  }
}

interface Address {
  readonly host: string
  readonly port: number
}

/** A cluster as a new node needs to know it. */
interface Met {
  readonly clusterId: string
  /** The address of this machine that reached the seed. */
  readonly localAddress: string
  /** All of them, since each may be down when the node starts again, or when it looks for a new leader. */
  readonly controllers: readonly Address[]
}

/** Asks the seed for its cluster. Throws when node `id` of that cluster runs somewhere. */
async function meet(seed: Address, asker: Asker): Promise<Met> {
  const { id, settings } = asker
  const localAddress = await reach(seed)
  // The seed may be a port for brokers or one of the quorum, and the two may differ in what they ask of callers.
  const forBrokers = { ...seed, listener: settings['inter.broker.listener.name'] }
  const first = await ask(forBrokers, asker).catch(async (cause: unknown) =>
    ask(seed, asker).catch(() => {
      throw cause
    }),
  )
  const { quorum } = first.leader === undefined ? first : await ask(first.leader, asker)
  const replicas = [...(quorum?.voters ?? []), ...(quorum?.observers ?? [])]
  if (replicas.some(({ nodeId: other, lastFetchMs }) => other === id && lastFetchMs < aliveMsMax))
    throw new Error(`node ${id} of this cluster runs elsewhere: take another --id`)
  const controllers = quorum?.voters.flatMap(({ endpoint }) => endpoint ?? []) ?? []
  return {
    clusterId: first.clusterId,
    localAddress,
    controllers: controllers.length === 0 ? [seed] : controllers,
  }
}

/** Connects, and returns the address of this machine that did. */
async function reach(seed: Address): Promise<string> {
  return new Promise<string>((resolvePromise, reject) => {
    const socket = createConnection({ ...seed, timeout: answerMsMax })
    socket.once('connect', () => {
      resolvePromise(socket.localAddress ?? '')
      socket.destroy()
    })
    const fail = (cause?: NodeJS.ErrnoException): void => {
      socket.destroy()
      const isUnknown = cause?.syscall === 'getaddrinfo'
      const reason = isUnknown
        ? `the name ${seed.host} leads nowhere from this machine`
        : `nobody answers at ${nameOf(seed)}`
      reject(new Error(`${reason}: --seed takes the address of a node that runs`))
    }
    socket.once('error', fail)
    socket.once('timeout', () => {
      fail()
    })
  })
}

/** Asks one node for the quorum. A controller that does not lead it names the leader instead. */
async function ask(
  address: Address & { readonly listener?: string },
  { id, transport }: Asker,
): Promise<{
  readonly clusterId: string
  readonly quorum?: DescribeQuorumResponse
  readonly leader?: Address
}> {
  const { entropy } = storagePorts()
  const channel = transport.connect({
    ...address,
    role: 'broker', // as the new node itself; and the process waits for its answers
    hello: {
      protocolMin: protocolVersions.min,
      protocolMax: protocolVersions.max,
      clientId: 'bootstrap-node',
      features: [],
    },
  })
  const limit = { timeoutMs: answerMsMax }
  try {
    const described = await channel.request('describe-quorum', {}, limit)
    const found = channel.peer()?.clusterId
    if (!described.ok && (found === undefined || described.code === 'CLUSTER_AUTHORIZATION_FAILED'))
      throw new Error(described.message)
    if (found === undefined) throw new Error('it does not say which cluster it is of')
    if (described.ok) return { clusterId: found, quorum: described.value }
    // The first question of every new node: from the start of the log, and waiting for nothing.
    const fetched = await channel.request(
      'quorum-fetch',
      {
        clusterId: found,
        currentEpoch: epoch(0),
        lastFetchedEpoch: epoch(0),
        replica: { nodeId: nodeId(id), directoryId: directoryId(entropy.uuid()) },
        fetchOffset: offset(0),
        highWatermark: offset(0),
        waitMsMax: 0,
        bytesMax: 0,
      },
      limit,
    )
    const leader = fetched.ok ? fetched.value.leader.leaderEndpoint : undefined
    return { clusterId: found, ...(leader && { leader }) }
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    const hint =
      'A cluster with encryption or logins takes --settings with the file of one of its nodes.'
    throw new Error(`${nameOf(address)} does not answer as a node of Sluice: ${reason}\n${hint}`, {
      cause,
    })
  } finally {
    await channel.close()
  }
}

function read(): Wanted | undefined {
  const { values } = parseArgs({
    options: {
      id: { type: 'string' },
      seed: { type: 'string' },
      host: { type: 'string' },
      port: { type: 'string' },
      dir: { type: 'string' },
      settings: { type: 'string' },
      set: { type: 'string', multiple: true, default: [] },
      'dry-run': { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  })
  if (values.help) return undefined
  if (!/^\d{1,9}$/.test(values.id ?? ''))
    throw new Error('--id takes the number of this node, unlike that of every other: --id 2')
  const id = Number(values.id)
  const own = values.port === undefined ? undefined : Number(values.port)
  // The ports beside it must exist too.
  if (own !== undefined && !(Number.isInteger(own) && own > 12 && own < 65_535))
    throw new Error(`--port takes a port from 13 to 65534, not '${values.port ?? ''}'`)
  const [, host = '', port = ''] = /^\[?(.+?)\]?:(\d+)$/.exec(values.seed ?? '') ?? []
  if (values.seed !== undefined && port === '')
    throw new Error(`--seed takes HOST:PORT of a node, such as 10.0.0.1:7093, not '${values.seed}'`)
  const dir = resolve(values.dir ?? join('.sluice', `node-${id}`))
  if (/[,\p{Cc}]/u.test(dir))
    throw new Error(`${JSON.stringify(dir)} has a comma in its name, and log.dirs is a list`)
  return {
    id,
    host: values.host,
    port: own,
    isDryRun: values['dry-run'],
    shared: values.settings,
    set: values.set,
    dir,
    seed: port === '' ? undefined : { host, port: Number(port) },
  }
}

function processFileOf(dir: string): string {
  return join(dir, 'process.json')
}

async function processOf(dir: string): Promise<ProcessIdentity | undefined> {
  const text = await readFile(processFileOf(dir), 'utf8').catch(() => undefined)
  if (text === undefined) return undefined
  // Written by `bootstrap` alone.
  const identity = JSON.parse(text) as ProcessIdentity
  return stateOf(identity) === 'gone' ? undefined : identity
}

async function isThere(path: string): Promise<boolean> {
  return readFile(path).then(
    () => true,
    () => false,
  )
}

/** The first address of this machine that others may reach. */
function ownAddress(): string {
  const all = Object.values(networkInterfaces()).flatMap((found) => found ?? [])
  return all.find(({ internal, family }) => !internal && family === 'IPv4')?.address ?? '127.0.0.1'
}

function bracketed(host: string): string {
  return host.includes(':') ? `[${host}]` : host
}

function nameOf({ host, port }: Address): string {
  return `${bracketed(host)}:${port}`
}
