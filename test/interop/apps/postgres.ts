/** Runs private PostgreSQL servers with logical decoding, on free loopback ports. */
import { type ChildProcess, execFile, spawn as spawnProcess, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { chmod, chown, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { createCa, issueCertificate } from '../../../src/host/tls/issue.ts'
import { until } from '../../chaos/until.ts'
import { freePort } from '../../processes/free-port.ts'
import { publicCache } from '../download-cache.ts'
import { isInstalled, outputOf } from '../external-programs.ts'
import { condaBin } from '../kubernetes/programs.ts'
import { type Environment, type ProcessOptions } from './application.ts'

const limitMs = 120_000
const newestPackage = 'postgresql=18'

export interface PostgresOptions {
  /** `system` is the server of `pg_config`, and `newest` is conda-forge's. Default: `POSTGRES_VERSION`, or `system`. */
  readonly version?: 'system' | 'newest'
  /** Like `--fsync=off`. A standby inherits them. */
  readonly settings?: readonly string[]
  /** Also accepts TLS, with a certificate for `localhost` only. `dataDir` then has `ca.crt`, and `client.crt` and `client.key` for the user `postgres`. */
  readonly hasTls?: boolean
}

export interface Postgres {
  readonly port: number
  /** The directory of PostgreSQL's programs. */
  readonly bin: string
  readonly dataDir: string
  readonly majorVersion: number
  readonly url: (database?: string, user?: string) => string
  /** Stops the server without a checkpoint, and waits until it has recovered. `overrides` are like `--wal_level=replica`. */
  readonly crash: (...overrides: readonly string[]) => Promise<void>
  /** Stops the server without a checkpoint, if it is running. */
  readonly halt: () => Promise<void>
  /** Starts a halted server. */
  readonly start: (...overrides: readonly string[]) => Promise<void>
  /** Restarts the server to copy its files, including its slots. The returned function restarts it from that copy, on the same timeline. */
  readonly saveDisk: () => Promise<() => Promise<void>>
  /** Starts a physical standby, which stops with this server's directory. From PostgreSQL 17 on it synchronizes failover slots. */
  readonly startStandby: () => Promise<Standby>
  /** Runs statements as the user `postgres`, by default in the database `postgres`. */
  readonly execute: (sql: string, database?: string) => Promise<void>
  /** Returns the rows of a query, with spaces between their columns. */
  readonly query: (sql: string, database?: string) => Promise<readonly string[]>
}

export interface Standby extends Postgres {
  /** Its physical slot on the primary, for `synchronized_standby_slots`. */
  readonly slot: string
  /** Waits until it has replayed the primary's WAL, and has a usable copy of each failover slot. Their sources must be running. */
  readonly catchUp: () => Promise<void>
  readonly promote: () => Promise<void>
}

/** Undefined if the server is not installed. `pg_config` also comes with the client library alone. */
export function postgresBin(): string | undefined {
  const { status, stdout } = spawnSync('pg_config', ['--bindir'], { encoding: 'utf8' })
  return status === 0 && existsSync(join(stdout.trim(), 'initdb')) ? stdout.trim() : undefined
}

/** Whether the newest version is installed or can be. */
export function hasNewestPostgres(): boolean {
  return process.env['POSTGRES_NEWEST_BIN'] !== undefined || isInstalled('micromamba', '--version')
}

async function binOf(version = process.env['POSTGRES_VERSION']): Promise<string> {
  if (version === 'newest')
    return process.env['POSTGRES_NEWEST_BIN'] ?? condaBin(newestPackage, publicCache)
  const bin = postgresBin()
  if (bin === undefined) throw new Error('Install the PostgreSQL server, with pg_config in PATH.')
  return bin
}

/** Installs Debian's package if the server is missing and this is root. */
export function installPostgres(): void {
  if (
    postgresBin() !== undefined ||
    process.getuid?.() !== 0 ||
    !isInstalled('apt-get', '--version')
  )
    return
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' }
  for (const args of [['update'], ['install', '-y', '--no-install-recommends', 'postgresql']])
    spawnSync('apt-get', args, { env, stdio: 'inherit' })
}

/** What a primary and its standbys share. */
interface Installation extends Pick<Environment, 'dir' | 'spawn'> {
  readonly bin: string
  readonly owner: ProcessOptions
  readonly settings: readonly string[]
}

export async function startPostgres(
  { dir, spawn }: Pick<Environment, 'dir' | 'spawn'>,
  { version, settings = [], hasTls = false }: PostgresOptions = {},
): Promise<Postgres> {
  const bin = await binOf(version)
  const tls = hasTls ? ['--ssl=on', '--ssl_ca_file=ca.crt'] : []
  const owner = await unprivilegedOwner(dir)
  const installation = { dir, spawn, bin, owner, settings: [...tls, ...settings] }
  const data = await createDirectory(installation, 'postgres')
  const init = ['--pgdata', data, '--username=postgres', '--auth=trust', '--no-sync', '--no-locale']
  await runAsOwner(installation, join(bin, 'initdb'), [...init, '--encoding=UTF8'])
  if (hasTls) await writeCertificates(installation, data)
  return startServer(installation, data)
}

async function startServer(
  installation: Installation,
  data: string,
  ownSettings: readonly string[] = [],
): Promise<Postgres> {
  const { bin, spawn, owner } = installation
  const port = await freePort()
  const settings = [
    `--port=${port}`,
    '--listen_addresses=127.0.0.1',
    '--unix_socket_directories=',
    '--wal_level=logical',
    ...installation.settings,
    ...ownSettings,
  ]
  const command = [join(bin, 'postgres'), '-D', data, ...settings]
  const address = ['--host=127.0.0.1', `--port=${port}`, '--username=postgres']
  const start = async (...overrides: readonly string[]): Promise<void> => {
    // With SIGQUIT the server ends its child processes and does not wait for clients.
    spawn('postgres', [...command, ...overrides], { ...owner, stopSignal: 'SIGQUIT' })
    await until('PostgreSQL accepts connections', limitMs, async () =>
      outputOf(join(bin, 'pg_isready'), address).catch(() => undefined),
    )
  }
  const halt = async (): Promise<void> => {
    const pidFile = join(data, 'postmaster.pid')
    if (!existsSync(pidFile)) return
    process.kill(Number.parseInt(await readFile(pidFile, 'utf8')), 'SIGQUIT')
    await until('PostgreSQL has stopped', limitMs, async () =>
      Promise.resolve(!existsSync(pidFile) || undefined),
    )
  }
  const copyFiles = async (from: string, to: string): Promise<void> => {
    await halt()
    await rm(to, { recursive: true, force: true })
    await outputOf('cp', ['-a', from, to], { limitMs })
    await start()
  }
  const query = async (input: string, database = 'postgres'): Promise<readonly string[]> => {
    const psql = [...address, `--dbname=${database}`, '--no-psqlrc', '--set=ON_ERROR_STOP=1']
    const format = ['--tuples-only', '--no-align', '--field-separator= ']
    return (await outputOf(join(bin, 'psql'), [...psql, ...format], { input, limitMs }))
      .trimEnd()
      .split('\n')
  }
  let copyCount = 0
  const server: Postgres = {
    port,
    bin,
    dataDir: data,
    majorVersion: Number.parseInt(await readFile(join(data, 'PG_VERSION'), 'utf8')),
    url: (database = 'postgres', user = 'postgres') =>
      `postgres://${user}@127.0.0.1:${port}/${database}`,
    start,
    halt,
    crash: async (...overrides) => halt().then(async () => start(...overrides)),
    saveDisk: async () => {
      const copy = `${data}-copy-${++copyCount}`
      await copyFiles(data, copy)
      return async () => copyFiles(copy, data)
    },
    startStandby: async () => startStandby(installation, server, `standby_${port}_${++copyCount}`),
    query,
    execute: async (input, database) => {
      await query(input, database)
    },
  }
  await start()
  return server
}

async function startStandby(
  installation: Installation,
  primary: Postgres,
  slot: string,
): Promise<Standby> {
  const data = await createDirectory(installation, slot)
  await runAsOwner(installation, join(primary.bin, 'pg_basebackup'), [
    `--dbname=${primary.url()}`,
    `--pgdata=${data}`,
    `--slot=${slot}`,
    '--create-slot',
    '--write-recovery-conf',
    '--checkpoint=fast',
    '--no-sync',
  ])
  const canSynchronize = primary.majorVersion >= 17
  const standby = await startServer(
    installation,
    data,
    canSynchronize ? ['--hot_standby_feedback=on', '--sync_replication_slots=on'] : [],
  )
  const slotsSql = 'SELECT slot_name FROM pg_replication_slots WHERE failover AND NOT temporary'
  const hasSlots = async (): Promise<true | undefined> => {
    // The first copy of a slot is usable once the original has passed a later snapshot record. A reload wakes the worker.
    await primary.execute('SELECT pg_log_standby_snapshot()')
    await standby.execute('SELECT pg_reload_conf()')
    const copies = await standby.query(slotsSql)
    return (await primary.query(slotsSql)).every((name) => copies.includes(name)) || undefined
  }
  return {
    ...standby,
    slot,
    catchUp: async () => {
      if (canSynchronize) await until('the standby has the failover slots', limitMs, hasSlots)
      const [end = ''] = await primary.query('SELECT pg_current_wal_flush_lsn()')
      await until('the standby has replayed the WAL', limitMs, async () =>
        (await standby.query(`SELECT pg_last_wal_replay_lsn() >= '${end}'`)).find(
          (row) => row === 't',
        ),
      )
    },
    promote: async () => standby.execute('SELECT pg_promote()'),
  }
}

/** Starts a server in a temporary directory. `stop` also stops its standbys, and removes the directory. */
export async function startTemporaryPostgres(
  options: PostgresOptions = {},
): Promise<Postgres & { readonly stop: () => Promise<void> }> {
  const dir = await mkdtemp(join(tmpdir(), 'sluice-postgres-'))
  const servers: ChildProcess[] = []
  const stop = async (): Promise<void> => {
    for (const server of servers) if (server.kill('SIGQUIT')) await once(server, 'exit')
    await rm(dir, { recursive: true })
  }
  const spawn: Environment['spawn'] = (_name, [program = '', ...args], { user } = {}) => {
    servers.push(spawnProcess(program, args, { cwd: dir, stdio: 'ignore', ...user }))
  }
  try {
    return { ...(await startPostgres({ dir, spawn }, options)), stop }
  } catch (error) {
    await stop()
    throw error
  }
}

/** PostgreSQL does not run as root, so root runs it as the user `postgres`. */
async function unprivilegedOwner(dir: string): Promise<ProcessOptions> {
  if (process.getuid?.() !== 0) return {}
  const uid = Number(await outputOf('id', ['-u', 'postgres']))
  const gid = Number(await outputOf('id', ['-g', 'postgres']))
  await chmod(dir, 0o711)
  return { user: { uid, gid } }
}

async function runAsOwner(
  { dir, owner }: Installation,
  program: string,
  args: readonly string[],
): Promise<void> {
  await promisify(execFile)(program, args, {
    cwd: dir,
    env: { ...process.env, HOME: dir },
    ...owner.user,
  })
}

async function createDirectory({ dir, owner }: Installation, name: string): Promise<string> {
  const path = join(dir, name)
  await mkdir(path, { mode: 0o700 })
  if (owner.user !== undefined) await chown(path, owner.user.uid, owner.user.gid)
  return path
}

async function writeCertificates({ owner }: Installation, data: string): Promise<void> {
  const validity = { nowMs: Date.now(), validMs: 86_400_000 }
  const ca = createCa({ name: 'test CA', ...validity })
  const server = issueCertificate(ca, { name: 'server', hosts: ['localhost'], ...validity })
  const client = issueCertificate(ca, { name: 'postgres', hosts: [], ...validity })
  for (const [name, text] of Object.entries({
    'ca.crt': ca.certificate,
    'server.crt': server.certificate,
    'server.key': server.key,
    'client.crt': client.certificate,
    'client.key': client.key,
  })) {
    await writeFile(join(data, name), text, { mode: 0o600 })
    if (owner.user !== undefined) await chown(join(data, name), owner.user.uid, owner.user.gid)
  }
}
