/**
 * The standard gRPC reflection service, as both v1 and v1alpha. Tools such as grpcurl and `buf curl` use it to read the
 * .proto definitions from the server.
 */
import { type Server, type ServerDuplexStream, status } from '@grpc/grpc-js'
import { smallRequest } from '../codec/frame.ts'
import { type DescribedFile, describedFiles } from './descriptors.ts'
import type { Drainable } from './health.ts'
import type * as wire from '../messages.ts'
import type { Written } from '../messages.ts'
import { codecOf } from '../proto.ts'
import { limitReadAhead } from '../http2-internals.ts'

export const reflectionServices = [
  'grpc.reflection.v1.ServerReflection',
  'grpc.reflection.v1alpha.ServerReflection',
] as const

const path = 'grpc/reflection/v1/reflection.proto'

type ReflectionRequest = wire.ServerReflectionRequest
type ReflectionCall = ServerDuplexStream<ReflectionRequest, Written<wire.ServerReflectionResponse>>

/** Registers the reflection service. The descriptors are loaded on the first request. */
export function registerReflection(
  server: Server,
  options: { readonly services: ReadonlySet<string>; readonly streams: Set<Drainable> },
): void {
  let files: readonly DescribedFile[] | undefined
  const handler = (call: ReflectionCall): void => {
    const stream = {
      drain: (): void => {
        options.streams.delete(stream)
        call.end()
      },
    }
    options.streams.add(stream)
    call.on('data', (request: ReflectionRequest) => {
      files ??= describedFiles()
      const hasCapacity = call.write({
        validHost: request.host,
        originalRequest: request,
        ...responseTo(request, files, options.services),
      })
      // A short request has a long response, so responses must not pile up for a client that does not read them.
      if (!hasCapacity) call.pause()
    })
    call.on('drain', () => call.resume())
    limitReadAhead(call)
    call.on('end', stream.drain)
    call.on('cancelled', () => {
      options.streams.delete(stream)
    })
    call.on('error', () => undefined)
  }
  for (const service of reflectionServices) {
    server.register(`/${service}/ServerReflectionInfo`, handler, serialize, deserialize, 'bidi')
  }
}

function responseTo(
  request: ReflectionRequest,
  files: readonly DescribedFile[],
  services: ReadonlySet<string>,
): Written<wire.ServerReflectionResponse> {
  switch (request.messageRequest) {
    case 'listServices':
      return { listServicesResponse: { service: [...services].map((name) => ({ name })) } }
    case 'fileByFilename':
      return fileResponse(files.find(({ name }) => name === request.fileByFilename))
    case 'fileContainingSymbol':
      return fileResponse(
        files.find(({ symbols }) => symbols.has(request.fileContainingSymbol ?? '')),
      )
    case 'allExtensionNumbersOfType':
      return {
        allExtensionNumbersResponse: { baseTypeName: request.allExtensionNumbersOfType ?? '' },
      }
    default:
      return fileResponse(undefined)
  }
}

function fileResponse(file: DescribedFile | undefined): Written<wire.ServerReflectionResponse> {
  return file === undefined
    ? { errorResponse: { errorCode: status.NOT_FOUND, errorMessage: 'not found' } }
    : { fileDescriptorResponse: { fileDescriptorProto: [file.bytes] } }
}

function serialize(response: Written<wire.ServerReflectionResponse>): Buffer {
  const name = 'grpc.reflection.v1.ServerReflectionResponse'
  return codecOf<Written<wire.ServerReflectionResponse>, unknown>(path, name).serialize(response)
}

function deserialize(bytes: Buffer): ReflectionRequest {
  return codecOf<object, ReflectionRequest>(
    path,
    'grpc.reflection.v1.ServerReflectionRequest',
  ).deserialize(smallRequest(bytes))
}
