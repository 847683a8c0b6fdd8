/**
 * Follows the tutorial in a project outside the checkout, on the package that the last commit builds. Only the ports
 * differ from what a reader types. `npm run interop` runs it.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { root } from '../../scripts/docs/page.ts'
import { freePort } from '../processes/free-port.ts'
import { shellLinesOf } from '../snippets.ts'
import { Project } from './manual-project.ts'

const page = 'docs/start/tutorial.md'
const patiently = { timeout: 120_000, interval: 500 }

describe.runIf(process.env['INTEROP'] === 'all')('the tutorial', { timeout: 900_000 }, () => {
  test.each(['a tarball', 'a git URL'])(
    'prints what the page says, installed from %s',
    async (origin) => {
      const clone = mkdtempSync(join(tmpdir(), 'sluice-clone-'))
      onTestFinished(() => {
        rmSync(clone, { recursive: true })
      })
      const project = new Project(page, await freePort())
      const step = async (text: string): Promise<string> => project.run(shellLinesOf(page, text))
      const [, init = '', install = '', up = ''] = shellLinesOf(page, 'cluster up')
      const installation =
        origin === 'a tarball'
          ? [`cd ${clone} && npm ci && npm pack`, install.replace('/path/to/checkout', clone)]
          : [install.replace(/\S+\.tgz/, `git+file://${clone}`)]
      await project.install([`git clone --quiet "${root}" ${clone}`, init, ...installation, up])
      await step('topic create')

      await expect.poll(project.start('api.ts').output, patiently).toBe('listening\n')
      expect(await step('bob@example.com')).toMatch(/^202\n202\n(\{"email":.*\n){2}$/)

      const mailer = project.start('mailer.ts')
      const mailsTo = (name: string): number =>
        mailer.output().split(`to ${name}@example.com: Your tea is on its way.\n`).length - 1
      await expect.poll(() => [mailsTo('ann'), mailsTo('bob')], patiently).toEqual([1, 1])
      const [failing = '', list = ''] = shellLinesOf(page, 'job list')
      await project.run([failing])
      await expect
        .poll(async () => project.run([list]), patiently)
        .toContain('no mail server for eve@example.invalid')

      await expect.poll(project.start('revenue.ts').output, patiently).toBe('counting\n')
      const totals = async (): Promise<unknown> =>
        Object.fromEntries(
          (await step('consume revenue'))
            .trim()
            .split('\n')
            .map((line) => line.split(' ')),
        )
      await expect.poll(totals, patiently).toEqual({ tea: '1050', jam: '500' })

      expect(await step('cluster kill')).toMatch(/202\n$/)
      await expect.poll(() => mailsTo('ann'), patiently).toBeGreaterThanOrEqual(2)
      await step('cluster start')
      await expect.poll(totals, patiently).toEqual({ tea: '1400', jam: '500' })

      expect(await step('--test')).toMatch(/pass 1\n.*fail 0\n/)
      await step('cluster wipe')
    },
  )
})
