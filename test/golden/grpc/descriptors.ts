/**
 * Lists everything in `sluice.v1` that generated code and the wire format depend on, one element per line. After a
 * release, `node test/golden/grpc/descriptors.ts > test/golden/grpc/released.txt` records its interface.
 */
import { globSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { loadProtosWithOptionsSync } from '@grpc/proto-loader/build/src/util.js'

/** The parts of protobufjs's reflection objects that are read here. */
interface Definition {
  readonly name: string
  readonly filename: string
  readonly values?: Readonly<Record<string, number>>
  readonly reserved?: readonly (string | readonly [number, number])[]
  readonly fieldsArray?: readonly {
    readonly name: string
    readonly id: number
    readonly type: string
    readonly keyType?: string
    readonly repeated: boolean
    readonly partOf: { readonly name: string } | null
  }[]
  readonly methodsArray?: readonly {
    readonly name: string
    readonly requestType: string
    readonly responseType: string
    readonly requestStream?: boolean
    readonly responseStream?: boolean
  }[]
}

/** `directory` contains `sluice/v1`. Throws if a file is invalid or uses a type that is not defined. */
export function descriptorsIn(directory: string): readonly string[] {
  const paths = globSync('sluice/v1/*.proto', { cwd: directory }).toSorted()
  const root = loadProtosWithOptionsSync(paths, { includeDirs: [directory], keepCase: true })
  const v1 = root.resolveAll().lookup('sluice.v1') as unknown as { nestedArray: Definition[] }
  return v1.nestedArray.toSorted((a, b) => a.name.localeCompare(b.name, 'en')).flatMap(linesOf)
}

function linesOf(definition: Definition): readonly string[] {
  const {
    name,
    filename,
    values = {},
    reserved = [],
    fieldsArray = [],
    methodsArray = [],
  } = definition
  const fields = fieldsArray.map(({ id, partOf, repeated, keyType, type, name: field }) => {
    const oneof =
      partOf?.name.startsWith('_') === true ? 'optional' : partOf && `oneof(${partOf.name})`
    const label = repeated ? 'repeated' : keyType === undefined ? oneof : `map(${keyType})`
    return `${id} = ${label === null ? '' : `${label} `}${type} ${field}`
  })
  const methods = methodsArray.map((method) => {
    const request = `${method.requestStream === true ? 'stream ' : ''}${method.requestType}`
    const response = `${method.responseStream === true ? 'stream ' : ''}${method.responseType}`
    return `rpc ${method.name}(${request}) returns (${response})`
  })
  const reservedNumbers = reserved
    .filter((range) => typeof range !== 'string')
    .flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, at) => first + at))
  return [
    `in ${basename(filename)}`,
    ...fields,
    ...Object.entries(values).map(([value, number]) => `${number} = ${value}`),
    ...reservedNumbers.map((number) => `${number} = reserved`),
    ...methods,
  ].map((line) => `${name} ${line}`)
}

/** Returns the released elements that are missing or changed. A field may be replaced by a reserved number. */
export function brokenElements(
  released: readonly string[],
  current: readonly string[],
): readonly string[] {
  const kept = new Set(current)
  return released.filter(
    (line) => !kept.has(line) && !kept.has(line.replace(/ = .*/, ' = reserved')),
  )
}

if (import.meta.main) console.log(descriptorsIn(resolve(process.argv[2] ?? 'proto')).join('\n'))
