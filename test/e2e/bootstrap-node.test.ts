/** Runs `scripts/bootstrap-node` as an operator would, to set up two-node clusters with and without security. */
// @module-tag release
import { execFile } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, expect, test } from 'vitest'
import { planNodes } from '../../src/app/local-cluster/plan.ts'
import { type CommandResult, sluice } from '../processes/command.ts'

const run = promisify(execFile)
const script = fileURLToPath(new URL('../../scripts/bootstrap-node', import.meta.url))
const dir = mkdtempSync(join(tmpdir(), 'sluice-bootstrap-'))
const pids = new Set<number>()

afterAll(() => {
  for (const pid of pids) process.kill(pid, 'SIGKILL')
  rmSync(dir, { recursive: true, force: true })
})

async function start(id: number, port: number, ...more: readonly string[]): Promise<string> {
  const args = ['--id', String(id), '--port', String(port), '--dir', join(dir, String(id))]
  const { stdout } = await run(script, [...args, ...more])
  const pid = /process (\d+)/.exec(stdout)?.[1]
  if (pid !== undefined) pids.add(Number(pid))
  return stdout
}

test('the script reports its actions, joins a node through a seed, and leaves a running node alone', async () => {
  const [first, second] = await planNodes({ nodeCount: 2, isSplit: false, ports: 'auto' })
  const [one, two] = [first?.ports.grpc ?? 0, second?.ports.grpc ?? 0]
  // Any gRPC port of a node works as the seed, because the new node gets the addresses of all controllers from it.
  const seed = ['--seed', `127.0.0.1:${one}`]
  expect(await start(1, one, '--host', '127.0.0.1')).toMatch(/^Node 1 creates cluster .*is ready/s)
  expect(await start(2, two, ...seed, '--dry-run')).toMatch(/^Node 2 joins cluster/)
  expect(await start(2, two, ...seed)).toMatch(/^Node 2 joins cluster .*127\.0\.0\.1.*is ready/s)
  expect(await start(2, two, ...seed)).toContain('is already running')
  await expect(start(2, two + 1)).rejects.toThrow('node 2 is already set up')
  await expect(start(3, two, ...seed)).rejects.toThrow(`port ${two} is in use`)
  expect(existsSync(join(dir, '3'))).toBe(false)
  expect(pids.size).toBe(2)
  const { stdout } = await sluice(['broker', 'list', '--json', '--bootstrap', `127.0.0.1:${two}`])
  expect(JSON.parse(stdout)).toMatchObject([{ state: 'running' }, { state: 'running' }])
}, 240_000)

test('the script sets up a cluster with TLS and SASL from a settings file and certificates from sluice cert', async () => {
  const cert = async (...args: readonly string[]): Promise<CommandResult> =>
    sluice(['cert', ...args, '--dir', dir])
  expect((await cert('issue', 'first')).stderr).toContain('create them: sluice cert ca')
  await cert('ca')
  expect((await cert('ca')).stderr).toContain('already exists')
  for (const name of ['first', 'second']) await cert('issue', name, '--host', '127.0.0.1')
  expect((await cert('issue', 'second')).stdout).toContain('It is valid for 127.0.0.1.')
  const shared = join(dir, 'shared.properties')
  const lines = [
    'listener.security.protocol.map=SECURE:SASL_SSL,QUORUM:SSL',
    'inter.broker.listener.name=SECURE',
    'controller.listener.names=QUORUM',
    'sasl.jaas.config=X required username="admin" password="secret";',
    `ssl.keystore.location=${join(dir, 'first.pem')}`,
    `ssl.truststore.location=${join(dir, 'ca.pem')}`,
    'listener.name.quorum.ssl.client.auth=required',
    'super.users=User:CN=first;User:CN=second',
  ]
  writeFileSync(shared, lines.join('\n'))
  const planned = await planNodes({ nodeCount: 2, isSplit: false, ports: 'auto' })
  const [one = 0, two = 0] = planned.map(({ ports }) => ports.grpc)
  expect(await start(11, one, '--host', '127.0.0.1', '--settings', shared)).toContain('is ready')
  const seed = ['--seed', `127.0.0.1:${one + 1}`]
  await expect(start(12, two, ...seed)).rejects.toThrow(/encrypted.*takes --settings/s)
  const own = ['--set', `ssl.keystore.location=${join(dir, 'second.pem')}`]
  const like = ['--settings', join(dir, '11/node.properties')]
  expect(await start(12, two, ...seed, ...like, ...own)).toMatch(
    /^Node 12 joins cluster .*is ready/s,
  )
}, 240_000)
