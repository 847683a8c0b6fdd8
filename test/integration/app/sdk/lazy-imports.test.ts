/** The SDK loads a schema library only when a serde needs it. With `verbatimModuleSyntax`, even `import { type T }` loads a package. */
import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'

const sdk = new URL('../../../../src/app/sdk/index.ts', import.meta.url).href

test('importing the SDK loads no schema library', () => {
  const script = `import { registerHooks } from 'node:module'
    registerHooks({ resolve: (specifier, context, next) => (console.log(specifier), next(specifier, context)) })
    await import('${sdk}')`
  const args = ['--input-type=module', '--eval', script]
  const specifiers = execFileSync(process.execPath, args, { encoding: 'utf8' }).split('\n')
  expect(specifiers).toContain(sdk)
  expect(specifiers.filter((name) => /^(ajv|avsc|@bufbuild)/.test(name))).toEqual([])
})
