/** Runs `sluice apply` and `sluice export` with the example of the manual. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { TestCluster } from '../../src/app/testkit/index.ts'
import { sluice } from '../processes/command.ts'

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
  const page = readFileSync(new URL('../../docs/operations/apply.md', import.meta.url), 'utf8')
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
