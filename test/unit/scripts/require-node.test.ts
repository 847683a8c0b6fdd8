/** Checks the error for an older Node.js. */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { reportNodeVersion } from '../../processes/node-version.ts'

const root = fileURLToPath(new URL('../../../', import.meta.url))

test.each([['node scripts/entry/sluice.js --version'], ['bash scripts/bootstrap-node --help']])(
  '%s names the required version of Node.js in one line',
  (command) => {
    const [program = '', ...args] = command.split(' ')
    const env = { ...process.env, NODE_OPTIONS: reportNodeVersion('25.9.0') }
    expect(spawnSync(program, args, { cwd: root, env, encoding: 'utf8' })).toMatchObject({
      status: 1,
      stdout: '',
      stderr: expect.stringMatching(
        /^Sluice needs Node\.js 26 or later, and \S+ is 25\.9\.0: .*\n$/,
      ) as unknown,
    })
  },
)
