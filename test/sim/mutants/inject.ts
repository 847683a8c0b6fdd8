/**
 * Preloaded with `--import` to inject the mutant in `SLUICE_SIM_MUTANT` into its module's source at load time. Exits
 * with status 3 if the edit does not match or the module is never loaded, because the run would then prove nothing.
 */
import { registerHooks } from 'node:module'
import { type Mutant } from './mutant.ts'

const root = new URL('../../../', import.meta.url).href
const mutantJson = process.env['SLUICE_SIM_MUTANT']
if (mutantJson !== undefined) inject(JSON.parse(mutantJson) as Mutant)

function inject(mutant: Mutant): void {
  let isInjected = false
  registerHooks({
    load: (url, context, next) => {
      const loaded = next(url, context)
      if (url !== root + mutant.file) return loaded
      const source = textOf(loaded.source)
      const count = source.split(mutant.find).length - 1
      if (count !== 1) fail(`the edit of ${mutant.file} matches ${count} times`)
      isInjected = true
      return { ...loaded, source: source.replace(mutant.find, () => mutant.replacement) }
    },
  })
  process.on('exit', () => {
    // In a test run only the worker processes load the sources, so this check does not apply.
    if (!isInjected && mutant.stagedIn === undefined) fail(`${mutant.file} was never loaded`)
  })
}

function textOf(source: unknown): string {
  return source instanceof Uint8Array ? new TextDecoder().decode(source) : String(source)
}

function fail(reason: string): never {
  console.log(reason)
  process.exit(3)
}
