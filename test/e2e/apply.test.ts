/** Runs `sluice apply` and `sluice export` with the example of the manual. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { WebApi } from '../processes/web-api.ts'

test('apply is idempotent, validates first, prunes on request, and restores an export', async () => {
  const settings = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  await using cluster = await TestCluster.start({ ports: 'auto', brokers: 1, settings })
  const cwd = mkdtempSync(join(tmpdir(), 'sluice-apply-'))
  onTestFinished(() => {
    rmSync(cwd, { recursive: true })
  })
  const env = { PASSWORD_ann: 'first' }
  const run = async (...args: string[]) =>
    sluice([...args, '--bootstrap', cluster.bootstrap], { cwd, env })
  const apply = async (text: string, ...args: string[]) => {
    writeFileSync(join(cwd, 'a.yaml'), text)
    return run('apply', '-f', 'a.yaml', ...args)
  }
  const page = readFileSync(new URL('../../docs/operate/apply.md', import.meta.url), 'utf8')
  const example = /```yaml\n([^`]*)/.exec(page)?.[1] ?? ''
  expect(await apply(example)).toMatchObject({ status: 0, stderr: 'Applied.\n' })
  expect((await apply(`\uFEFF${example.replaceAll('\n', '\r\n')}`)).stdout).toBe('No changes.\n')
  env.PASSWORD_ann = 'second'
  expect((await apply(example, '--dry-run')).stdout).toBe('~ user ann: password\n')
  const exported = (await run('export')).stdout
  const empty = 'cluster: {}\ntopics: {}\ngroups: {}\nusers: {}\nacls: []\nquotas: []'
  expect((await apply('topics:\n  a: {}\n  b: { replicationFactor: 9 }')).stderr).toContain(
    'Line 3',
  )
  expect((await apply(empty, '--prune')).status).toBe(2)
  expect((await apply(exported, '--prune')).stdout).toBe('No changes.\n')
  expect((await apply(empty, '--prune', '--yes')).status).toBe(0)
  expect((await run('export')).stdout).not.toMatch(/orders|ann|billing/)
  expect((await apply(exported)).status).toBe(0)
  expect((await run('export')).stdout).toBe(exported)
})

test('a pipeline applies several inputs, detects drift, and prunes only its scope', async () => {
  const settings = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
    'log.retention.ms': 5000,
  }
  await using cluster = await TestCluster.start({ ports: 'auto', brokers: 1, settings })
  const cwd = mkdtempSync(join(tmpdir(), 'sluice-apply-'))
  onTestFinished(() => {
    rmSync(cwd, { recursive: true })
  })
  const run = async (line: string, input = '') =>
    sluice([...line.split(' '), '--bootstrap', cluster.bootstrap], { cwd, input })
  mkdirSync(join(cwd, 'shop/users'), { recursive: true })
  writeFileSync(join(cwd, 'shop/a.yaml'), 'topics: { shop-a: { config: { retention.ms: 9000 } } }')
  writeFileSync(join(cwd, 'shop/users/b.yml'), 'users: { shop-b: { password: "${file:b.txt}" } }')
  writeFileSync(join(cwd, 'shop/users/b.txt'), 'password')
  writeFileSync(join(cwd, 'other.yaml'), 'topics: { other: {} }')
  const all = 'apply -f other.yaml -f shop -f - --prune'
  const piped = 'topics: { shop-old: {} }'
  expect(await run(`${all} --dry-run`, piped)).toMatchObject({ status: 0 })
  expect(await run(`${all} --check`, piped)).toMatchObject({ status: 4 })
  const applied = await run(all, piped)
  expect(applied.status, applied.stderr).toBe(0)
  expect(applied.stderr).toContain('skipped shop/users/b.txt')
  expect(await run(`${all} --check`, piped)).toMatchObject({ status: 0, stdout: 'No changes.\n' })

  const scoped = await run('apply -f shop --scope shop- --prune --yes --json')
  expect(JSON.parse(scoped.stdout)).toMatchObject({
    dryRun: false,
    changes: [expect.stringContaining('- topic shop-old')],
    plan: [
      { action: 'delete', type: 'topic', resource: { name: 'shop-old' }, deletesRecords: true },
    ],
  })
  expect(JSON.parse(scoped.stderr)).toMatchObject({ warning: { code: 'INPUT_IGNORED' } })

  for (const name of ['shop-a', 'other']) await run(`produce ${name}`, 'a record\n')
  // The node's own retention is shorter than the default, and than the override that would be pruned.
  expect(
    (await run('apply -f - --scope shop- --prune --dry-run', 'topics: { shop-a: {} }')).stdout,
  ).toBe('- topic shop-a: retention.ms=9000 (deletes records)\n')
  const shorter = 'topics: { other: { config: { retention.ms: 7 } } }'
  expect(await run('apply -f -', shorter)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('add --yes') as unknown,
  })
  expect((await run('apply -f - --check', shorter)).status).toBe(4)
  expect((await run('apply -f - --yes', shorter)).status).toBe(0)
  expect((await run('apply -f - --check', shorter)).status).toBe(0)

  const acl = '--principal User:a --principal User:b --topic other'
  await run(`acl add ${acl} --producer --consumer --group g`)
  await run(`acl add ${acl} --producer --prefixed`)
  const removed = await run(`acl remove ${acl} --producer --json`)
  expect(JSON.parse(removed.stdout)).toMatchObject([
    { principal: 'User:b', operation: 'write', patternType: 'literal' },
  ])
  expect(removed.stderr).toContain('--principal is given more than once')
  const rest = await run(`acl remove ${acl} --consumer --group g --json`)
  expect(JSON.parse(rest.stdout)).toMatchObject([{ name: 'other' }, { name: 'g' }])
})

test('limits per key are shown, and survive a change of another limit, in the CLI, the API and apply', async () => {
  await using running = await startTemporaryCluster({ nodeCount: 1 })
  const { bootstrap } = running
  const api = new WebApi(running.status.nodes[0]?.http ?? '')
  const run = async (line: string, input = '') => {
    const done = await sluice([...line.split(' '), '--bootstrap', bootstrap], { input })
    expect(done.status, done.stderr).toBe(0)
    return done.stdout
  }
  const perKey = { keyConcurrency: 3, keyRateLimit: { max: 5, intervalMs: 2000 } }
  const expectLimits = async (others: object) => {
    expect(await api.call('GET /groups/{group}/limits', { name: 'mails' })).toMatchObject({
      ...perKey,
      keyOrdered: false,
      ...others,
    })
  }
  await using client = new Client({ bootstrap })
  await client.jobs<string>('mails', { keyBy: (to) => to, ...perKey })
  expect(await run('queue limits mails --concurrency 10')).toContain(
    'Concurrency per key: 3. Rate limit per key: 5 in 2000 ms.',
  )
  await expectLimits({ concurrency: 10 })
  const rateLimit = { max: 100, intervalMs: 1000 }
  await api.call('PATCH /groups/{group}/limits', { name: 'mails', input: { rateLimit } })
  await expectLimits({ concurrency: 10, rateLimit })

  const exported = await run('export')
  expect(exported).toMatch(/sluice\.share\.key\.rate\.interval\.ms: \W?2000/)
  const edited = exported.replace(/(?<=sluice\.share\.concurrency: \W?)10/, '20')
  await run('apply -f - --prune --yes', edited)
  await expectLimits({ concurrency: 20, rateLimit })
  await run('apply -f -', 'groups: { mails: { sluice.share.concurrency: 30 } }')
  await expectLimits({ concurrency: 30, rateLimit })

  await api.call('PATCH /groups/{group}/limits', { name: 'mails', input: { keyConcurrency: 1 } })
  await expectLimits({ keyConcurrency: 1 })
  expect(JSON.parse(await run('queue limits mails --key-rate off --json'))).toMatchObject({
    concurrency: 30,
    keyConcurrency: 1,
    keyRateLimit: null,
  })
})
