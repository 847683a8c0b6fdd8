/** `npm run fix`: regenerates the .proto files, the gRPC types and the reference pages, applies lint fixes and formats the tree. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

const root = new URL('..', import.meta.url).pathname
const lintFix = ['node_modules/oxlint/bin/oxlint', '--fix', '-c']
const commands = [
  ['scripts/generate-protos.ts'],
  ['scripts/generate-grpc-types.ts'],
  ['scripts/docs.ts'],
  [...lintFix, 'scripts/lint/oxlint.json', 'src', 'scripts'],
  [...lintFix, 'scripts/lint/oxlint-tests.json', 'test'],
  ['node_modules/oxfmt/bin/oxfmt', '.'],
]
let status = 0
for (const command of commands) {
  const { status: exitStatus } = spawnSync(
    process.execPath,
    [join(root, command[0] ?? ''), ...command.slice(1)],
    {
      cwd: root,
      stdio: 'inherit',
    },
  )
  status = Math.max(status, exitStatus ?? 1)
}
process.exitCode = status
