/**
 * `./scripts/bootstrap-node`: sets up one node on this host. It prints its plan, formats the directories, joins the
 * cluster and starts the node. Completed steps are skipped, so the script is idempotent.
 */
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { createConnection } from 'node:net'
import { networkInterfaces } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { clusterId, directoryId, epoch, nodeId, offset } from '../src/base/id.ts'
import { isLoopbackHost } from '../src/base/listener-name.ts'
import { parseKeyValue, readConfig } from '../src/app/config/read-config.ts'
import { fullDisks } from '../src/app/local-cluster/full-disks.ts'
import {
  configFileOf,
  logFileOf,
  spawnNode,
  waitForReady,
} from '../src/app/local-cluster/node-process.ts'
import { firstUsedPort } from '../src/app/local-cluster/plan.ts'
import { type ProcessIdentity, stateOf } from '../src/app/local-cluster/process-identity.ts'
import { storagePorts } from '../src/app/server/storage-ports.ts'
import { protocolVersions } from '../src/protocol/core/api/hello.ts'
import { type DescribeQuorumResponse } from '../src/protocol/core/api/quorum.ts'
import { readProperties, writeProperties } from '../src/config/properties.ts'
import { explainOpenListeners } from '../src/config/security-policy.ts'
import { type Settings } from '../src/config/settings.ts'
import { nodeAuthenticator } from '../src/protocol/grpc/auth/client-authenticator.ts'
import { GrpcTransport } from '../src/protocol/grpc/client/transport.ts'
import { openNodeTls } from '../src/host/tls/node-tls.ts'
import { readClusterId } from '../src/node/directories.ts'
import { formatNode } from '../src/node/format-node.ts'

const help = `Sets up a node on this host and starts it in the background.

  ./scripts/bootstrap-node --id 1 --host 127.0.0.1       create a single-node cluster
  ./scripts/bootstrap-node --id 2 --seed 10.0.0.1:7093   join as a broker; the seed is any running node

  --host ADDRESS   advertised address (default: the local address that reaches the seed)
  --port PORT      client and inter-broker port (default 7092); the controller uses PORT+1, HTTP PORT-12
  --dir DIR        directory for the configuration, log and data (default .sluice/node-ID)
  --settings FILE  cluster-wide settings (TLS, authentication, ACLs); can be another node's configuration file
  --set KEY=VALUE  add or override a setting, such as this node's ssl.keystore.location (repeatable)
  --dry-run        print the plan without applying it

Beyond loopback, a node needs authentication, or --set security.exceptions=anonymous-clients.`

const readyTimeoutMs = 120_000
const requestTimeoutMs = 10_000
/** A node counts as running if it fetched from the quorum this recently. Running nodes fetch several times a second. */
const liveFetchAgeMsMax = 5000
const defaultPort = 7092
/** The settings that this script derives from its other options. */
const managedKeys =
  /^(node\.id|broker\.id|process\.roles|(advertised\.)?listeners|http\.listener|controller\.quorum\.(voters|bootstrap\.servers)|log\.dirs?|metadata\.log\.dir)$/

interface NodeOptions {
  readonly id: number
  readonly seed: Address | undefined
  /** `host` and `port` are undefined unless they are given on the command line. */
  readonly host: string | undefined
  readonly port: number | undefined
  readonly dir: string
  readonly isDryRun: boolean
  /** Path of the file with the cluster-wide settings (`--settings`). */
  readonly settingsFile: string | undefined
  readonly set: readonly string[]
}

process.exitCode = await main()

async function main(): Promise<number> {
  try {
    const options = parseOptions()
    if (options === undefined) console.log(help)
    else await bootstrap(options)
    return 0
  } catch (cause) {
    console.error(`bootstrap-node: ${cause instanceof Error ? cause.message : String(cause)}`)
    return 1
  }
}

async function bootstrap(options: NodeOptions): Promise<void> {
  const { id, dir, isDryRun } = options
  const isNew = !(await fileExists(configFileOf(dir)))
  if (!isNew) await requireMatchingConfig(options)
  const running = await processOf(dir)
  if (running !== undefined) {
    console.log(
      `Node ${id} is already running (process ${running.pid}, ${dir}). Nothing was changed.`,
    )
    return
  }
  if (isNew) await prepare(options)
  else
    console.log(
      `Node ${id} is already set up in ${dir} and starts with its existing configuration.`,
    )
  if (isDryRun) return
  const started = spawnNode(dir)
  await writeFile(processFileOf(dir), JSON.stringify(started.identity))
  // A broker may start before its quorum is available. It then waits for the quorum, and so does this script.
  await waitForReady(started, {
    limitMs: readyTimeoutMs,
    hasQuorum: async () => Promise.resolve(true),
  })
  console.log(`Node ${id} is ready (process ${started.identity.pid}, log ${logFileOf(dir)}).`)
  console.log(`To stop it, run: kill ${started.identity.pid}. To restart it, repeat this command.`)
  for (const warning of await fullDisks([{ id, dir }])) console.log(warning)
}

/** Throws if the options conflict with the configuration of a node that is already set up. */
async function requireMatchingConfig(options: NodeOptions): Promise<void> {
  const { id, host, port, dir } = options
  const file = configFileOf(dir)
  const { settings } = await readConfig({ file })
  if (settings['node.id'] !== id)
    throw new Error(`${dir} belongs to node ${settings['node.id']}: choose another --dir`)
  const written = readProperties(await readFile(file, 'utf8'))
  const [other] =
    Object.entries(await userSettings(options)).find(([key, value]) => written[key] !== value) ?? []
  if (other !== undefined)
    throw new Error(
      `node ${id} is already set up with a different ${other}: omit the setting, or edit ${file}`,
    )
  const { listeners, 'advertised.listeners': advertised } = settings
  const isSame =
    (port === undefined || listeners.some((one) => one.endsWith(`:${port}`))) &&
    (host === undefined || advertised.some((one) => one.includes(`//${bracketed(host)}:`)))
  if (isSame) return
  throw new Error(
    `node ${id} is already set up with a different --host or --port: omit them, or edit ${file}`,
  )
}

/** Prints the plan, then formats the directories and writes the configuration. */
async function prepare(options: NodeOptions): Promise<void> {
  const { id, seed, port = defaultPort, dir, isDryRun } = options
  const isFirst = seed === undefined
  const requiredPorts = { grpc: port, http: port - 12, ...(isFirst && { quorum: port + 1 }) }
  const used = await firstUsedPort([{ ports: requiredPorts }])
  if (used !== undefined)
    throw new Error(`port ${used} is in use on this host: choose another with --port`)
  const overrides = await userSettings(options)
  const brokerListener = overrides['inter.broker.listener.name']?.trim() ?? 'CLIENT'
  const controllerListener =
    overrides['controller.listener.names']?.split(',')[0]?.trim() ?? 'CONTROLLER'
  const listenersAt = (host: string): string =>
    [
      `${brokerListener}://${host}:${port}`,
      ...(isFirst ? [`${controllerListener}://${host}:${port + 1}`] : []),
    ].join(',')
  const client = createNodeClient(
    await settingsOf({ ...overrides, listeners: listenersAt('0.0.0.0') }),
    id,
  )
  const found = isFirst ? undefined : await discoverCluster(seed, client)
  const host = options.host ?? found?.localAddress ?? defaultAddress()
  const data = join(dir, 'data')
  const ports = storagePorts()
  // Formatted directories without a configuration file come from an interrupted run, which their cluster ID resumes.
  const existingClusterId = await readClusterId(ports.files, join(data, 'metadata'))
  const cluster = existingClusterId ?? found?.clusterId ?? ports.entropy.uuid()
  if (found !== undefined && found.clusterId !== cluster)
    throw new Error(
      `${dir} belongs to cluster ${cluster}, but the seed belongs to ${found.clusterId}: choose another --dir`,
    )
  const quorum = found?.controllers ?? [{ host, port: port + 1 }]
  const values: Readonly<Record<string, string>> = {
    ...overrides,
    'node.id': String(id),
    'process.roles': isFirst ? 'broker,controller' : 'broker',
    listeners: listenersAt(isLoopbackHost(host) ? bracketed(host) : '0.0.0.0'),
    'advertised.listeners': listenersAt(bracketed(host)),
    'http.listener': `127.0.0.1:${requiredPorts.http}`,
    'controller.quorum.bootstrap.servers': quorum.map(formatAddress).join(','),
    'log.dirs': join(data, 'records'),
    'metadata.log.dir': join(data, 'metadata'),
  }
  const role = isFirst
    ? `creates cluster ${cluster} as broker and controller`
    : `joins cluster ${cluster} as a broker`
  console.log(`Node ${id} ${role}:`)
  console.log(`  advertised address: ${bracketed(host)}:${port} (override it with --host)`)
  console.log(`  configuration, log and data are in ${dir}, which is formatted first`)
  const settings = await settingsOf(values)
  const exposure = explainOpenListeners(settings)
  if (exposure !== undefined) throw new Error(`${exposure} Use --set or --settings.`)
  if (isDryRun) return
  await mkdir(data, { recursive: true })
  const self = {
    nodeId: nodeId(id),
    directoryId: directoryId(ports.entropy.uuid()),
    endpoint: { listener: controllerListener, host, port: port + 1 },
  }
  await formatNode({
    ports,
    settings,
    clusterId: clusterId(cluster),
    nodeId: nodeId(id),
    initialControllers: seed === undefined ? [self] : [],
    ignoreFormatted: true,
  })
  // The file is written last, because its presence marks the node as set up. It is private because it may contain
  // passwords.
  const text = `# Generated by scripts/bootstrap-node\n${writeProperties(values)}`
  await writeFile(configFileOf(dir), text, { mode: 0o600 })
}

type Values = Readonly<Record<string, string>>

/** Merges the settings from `--settings` and `--set`. `--set` takes precedence. */
async function userSettings({ settingsFile, set }: NodeOptions): Promise<Values> {
  const pairs = set.map(parseKeyValue)
  const [managedKey] = pairs.find(([key]) => managedKeys.test(key)) ?? []
  if (managedKey !== undefined)
    throw new Error(
      `${managedKey} is derived from --id, --seed, --host, --port and --dir: remove it from --set`,
    )
  const inFile =
    settingsFile === undefined ? {} : readProperties(await readFile(settingsFile, 'utf8'))
  return Object.fromEntries([
    ...Object.entries(inFile).filter(([key]) => !managedKeys.test(key)),
    ...pairs,
  ])
}

async function settingsOf(values: Values): Promise<Settings> {
  const set = Object.entries(values).map(([key, value]) => `${key}=${value}`)
  return (await readConfig({ set })).settings
}

/** Calls other nodes with the certificate and credentials that the new node will use. */
interface NodeClient {
  readonly id: number
  readonly settings: Settings
  readonly transport: GrpcTransport
}

/** Throws when the certificates cannot be used. */
function createNodeClient(settings: Settings, id: number): NodeClient {
  const { clock, telemetry } = storagePorts()
  const tlsFor = openNodeTls(settings, { clock, telemetry }).client
  const authenticatorFor = nodeAuthenticator(settings)
  return {
    id,
    settings,
    transport: new GrpcTransport({ clock, telemetry, tlsFor, authenticatorFor }),
  }
}

interface Address {
  readonly host: string
  readonly port: number
}

/** The cluster information that a new node needs in order to join. */
interface SeedCluster {
  readonly clusterId: string
  /** The local address of the connection to the seed. */
  readonly localAddress: string
  /** All controllers, because any of them may be down when the node restarts or looks for a new leader. */
  readonly controllers: readonly Address[]
}

/** Discovers the cluster through the seed. Throws if a node with the same ID is already running in that cluster. */
async function discoverCluster(seed: Address, client: NodeClient): Promise<SeedCluster> {
  const { id, settings } = client
  const localAddress = await probeLocalAddress(seed)
  // The seed may be a broker listener or a controller listener, and their security protocols may differ. Try both.
  const brokerAddress = { ...seed, listener: settings['inter.broker.listener.name'] }
  const first = await queryQuorum(brokerAddress, client).catch(async (cause: unknown) =>
    queryQuorum(seed, client).catch(() => {
      throw cause
    }),
  )
  const { quorum } = first.leader === undefined ? first : await queryQuorum(first.leader, client)
  const replicas = [...(quorum?.voters ?? []), ...(quorum?.observers ?? [])]
  if (
    replicas.some(
      ({ nodeId: other, lastFetchMs }) => other === id && lastFetchMs < liveFetchAgeMsMax,
    )
  )
    throw new Error(`node ${id} of this cluster is running elsewhere: choose another --id`)
  const controllers = quorum?.voters.flatMap(({ endpoint }) => endpoint ?? []) ?? []
  return {
    clusterId: first.clusterId,
    localAddress,
    controllers: controllers.length === 0 ? [seed] : controllers,
  }
}

/** Connects to the seed and returns the local address of the connection. */
async function probeLocalAddress(seed: Address): Promise<string> {
  return new Promise<string>((resolvePromise, reject) => {
    const socket = createConnection({ ...seed, timeout: requestTimeoutMs })
    socket.once('connect', () => {
      resolvePromise(socket.localAddress ?? '')
      socket.destroy()
    })
    const fail = (cause?: NodeJS.ErrnoException): void => {
      socket.destroy()
      const isUnknown = cause?.syscall === 'getaddrinfo'
      const reason = isUnknown
        ? `cannot resolve the host name ${seed.host}`
        : `cannot connect to ${formatAddress(seed)}`
      reject(new Error(`${reason}: --seed takes the address of a running node`))
    }
    socket.once('error', fail)
    socket.once('timeout', () => {
      fail()
    })
  })
}

/**
 * Sends DescribeQuorum to one node. If the node is a controller but not the quorum leader, returns the leader's address
 * instead.
 */
async function queryQuorum(
  address: Address & { readonly listener?: string },
  { id, transport }: NodeClient,
): Promise<{
  readonly clusterId: string
  readonly quorum?: DescribeQuorumResponse
  readonly leader?: Address
}> {
  const { entropy } = storagePorts()
  const channel = transport.connect({
    ...address,
    role: 'broker', // Connect as the new node will. This role also keeps the process alive for the responses.
    hello: {
      protocolMin: protocolVersions.min,
      protocolMax: protocolVersions.max,
      clientId: 'bootstrap-node',
      features: [],
    },
  })
  const limit = { timeoutMs: requestTimeoutMs }
  try {
    const described = await channel.request('describe-quorum', {}, limit)
    const found = channel.peer()?.clusterId
    if (!described.ok && (found === undefined || described.code === 'CLUSTER_AUTHORIZATION_FAILED'))
      throw new Error(described.message)
    if (found === undefined) throw new Error('it did not report a cluster ID')
    if (described.ok) return { clusterId: found, quorum: described.value }
    // Find the leader as a new node does: fetch from offset 0, without waiting for records.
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
      'For a cluster with TLS or authentication, this script takes --settings with the configuration file of one of its nodes.'
    throw new Error(
      `${formatAddress(address)} did not respond as a Sluice node: ${reason}\n${hint}`,
      {
        cause,
      },
    )
  } finally {
    await channel.close()
  }
}

function parseOptions(): NodeOptions | undefined {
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
    throw new Error('--id takes a node ID that is unique in the cluster, such as --id 2')
  const id = Number(values.id)
  const listenPort = values.port === undefined ? undefined : Number(values.port)
  // The HTTP port (12 lower) and the controller port (1 higher) must be valid too.
  if (
    listenPort !== undefined &&
    !(Number.isInteger(listenPort) && listenPort > 12 && listenPort < 65_535)
  )
    throw new Error(`--port takes a port from 13 to 65534, not '${values.port ?? ''}'`)
  const [, host = '', port = ''] = /^\[?(.+?)\]?:(\d+)$/.exec(values.seed ?? '') ?? []
  if (values.seed !== undefined && port === '')
    throw new Error(`--seed takes HOST:PORT of a node, such as 10.0.0.1:7093, not '${values.seed}'`)
  const dir = resolve(values.dir ?? join('.sluice', `node-${id}`))
  if (/[,\p{Cc}]/u.test(dir))
    throw new Error(
      `${JSON.stringify(dir)} contains a comma or a control character, which log.dirs does not allow: choose another --dir`,
    )
  return {
    id,
    host: values.host,
    port: listenPort,
    isDryRun: values['dry-run'],
    settingsFile: values.settings,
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
  // The cast is safe because only `bootstrap` writes this file.
  const identity = JSON.parse(text) as ProcessIdentity
  return stateOf(identity) === 'gone' ? undefined : identity
}

async function fileExists(path: string): Promise<boolean> {
  return readFile(path).then(
    () => true,
    () => false,
  )
}

/** Returns this host's first external IPv4 address, or the loopback address if it has none. */
function defaultAddress(): string {
  const all = Object.values(networkInterfaces()).flatMap((found) => found ?? [])
  return all.find(({ internal, family }) => !internal && family === 'IPv4')?.address ?? '127.0.0.1'
}

function bracketed(host: string): string {
  return host.includes(':') ? `[${host}]` : host
}

function formatAddress({ host, port }: Address): string {
  return `${bracketed(host)}:${port}`
}
