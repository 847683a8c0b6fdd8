/**
 * A preload that resolves relative imports between the checkout's TypeScript files without the file system. For each of
 * thousands of imports, Node would follow links and parse `package.json`, and Vitest would message its main process.
 */
import { registerHooks } from 'node:module'

const directories = ['src', 'test'].map((name) => new URL(`../../${name}/`, import.meta.url).href)
const isSource = (url: string): boolean => directories.some((prefix) => url.startsWith(prefix))

// Vitest evaluates a setup file again for each test file.
const registered = Symbol.for('sluice.fast-resolve')
if (!(registered in globalThis)) {
  Object.defineProperty(globalThis, registered, { value: true })
  registerHooks({
    resolve: (specifier, context, next) => {
      const { parentURL = '' } = context
      return specifier.startsWith('.') && specifier.endsWith('.ts') && isSource(parentURL)
        ? {
            url: new URL(specifier, parentURL).href,
            format: 'module-typescript',
            shortCircuit: true,
          }
        : next(specifier, context)
    },
  })
}
