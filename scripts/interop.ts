/**
 * `npm run interop`: runs the interoperability tests, and passes any arguments on to Vitest.
 * `npm run interop -- apps [NAME...]` instead runs whole applications through broker kills: all, or the named ones.
 * `npm run interop -- differential` compares Sluice's responses with Kafka's: see `test/interop/differential`.
 * `npm run interop -- kubernetes [SCENARIO...]` tests the Helm chart under a real kubelet.
 * `npm run interop -- postgres` runs only the tests of the PostgreSQL connectors.
 */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const args = process.argv.slice(2)

if (args[0] === 'apps') {
  const { runApplications } = await import('../test/interop/apps/run-applications.ts')
  process.exitCode = await runApplications(args.slice(1))
} else if (args[0] === 'differential') {
  const { runDifferential } = await import('../test/interop/differential/command.ts')
  process.exitCode = await runDifferential(args.slice(1))
} else if (args[0] === 'kubernetes') {
  const { runOnKubernetes } = await import('../test/interop/kubernetes/kubelet/command.ts')
  process.exitCode = await runOnKubernetes(args.slice(1))
} else {
  const { installPostgres } = await import('../test/interop/apps/postgres.ts')
  installPostgres()
  const isPostgres = args[0] === 'postgres'
  const paths = isPostgres ? ['test/interop/postgres/'] : ['test/interop', 'test/e2e/installed']
  const vitest = ['node_modules/vitest/vitest.mjs', 'run', '--config', 'test/vitest.config.ts']
  const { status } = spawnSync(
    process.execPath,
    [...vitest, ...paths, ...args.slice(isPostgres ? 1 : 0)],
    {
      cwd: fileURLToPath(new URL('..', import.meta.url)),
      env: { ...process.env, INTEROP: 'all' },
      stdio: 'inherit',
    },
  )
  process.exitCode = status ?? 1
}
