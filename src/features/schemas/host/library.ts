/**
 * Loads a format's library when its first serde is created, so that programs without schemas do not pay for it at
 * startup. It uses `require`, because serdes are synchronous.
 */
import { createRequire } from 'node:module'
import { present } from '../../../base/assert.ts'

// The CommonJS builds delete this line, so that an application's bundler sees the calls below and includes the libraries.
const require = createRequire(import.meta.url)

const libraries: Readonly<Record<string, () => unknown>> = {
  'ajv/dist/2020.js': (): unknown => require('ajv/dist/2020.js'),
  '@bufbuild/protobuf': (): unknown => require('@bufbuild/protobuf'),
  '@bufbuild/protobuf/wkt': (): unknown => require('@bufbuild/protobuf/wkt'),
}

/** Returns the exports of a module that is listed above. */
export function loadLibrary(name: string): unknown {
  const load = present(libraries[name], `${name} in the table of features/schemas/host/library.ts`)
  try {
    return load()
  } catch (cause) {
    throw new Error(`the package ${name} cannot be loaded: reinstall the dependencies`, { cause })
  }
}
