/**
 * A server process of the floor measurement. It moves the same bytes as a broker and does nothing else. `put` writes a
 * frame to a file, forwards it to the peers and responds when all of them have it. `get` reads a frame from the file.
 */
import { prepareProcess, tuneV8 } from '../../../src/app/server/prepare-process.ts'
import { type FloorServerConfig } from './server-config.ts'

prepareProcess()
tuneV8()
const { connectBytes, FrameCaller, serveBytes } = await import('./bare-grpc.ts')
const { FrameFile } = await import('./frame-file.ts')

const config = JSON.parse(process.argv[2] ?? '') as FloorServerConfig // decoder: trusted input from the parent process
const { path, isDurable, frameBytes, fileBytes } = config
const file = path === undefined ? undefined : await FrameFile.open(path, isDurable)
const leaderMarker = Buffer.from('leader')
const ack = Buffer.alloc(1)
let peers: readonly InstanceType<typeof FrameCaller>[] = []
let readAt = 0

const port = await serveBytes({
  put: async (frame) => {
    const localWrite = file?.append(frame)
    // The first byte distinguishes a frame forwarded by a leader from a client's frame, which must be forwarded.
    if (frame[0] === leaderMarker[0]) await localWrite
    else
      await Promise.all([
        localWrite,
        ...peers.map(async (peer) => peer.call(markAsForwarded(frame))),
      ])
    return ack
  },
  get: async () => {
    readAt = readAt + 2 * frameBytes > fileBytes ? 0 : readAt + frameBytes
    return file === undefined ? Buffer.alloc(frameBytes) : file.read(readAt, frameBytes)
  },
})

function markAsForwarded(frame: Buffer): Buffer {
  frame[0] = leaderMarker[0] ?? 0
  return frame
}

process.on('message', (ports: readonly number[]) => {
  Promise.all(ports.map(connectBytes)).then(
    (connections) => {
      peers = connections.map((connection) => new FrameCaller(connection.put()))
      process.send?.('ready')
    },
    () => process.exit(1),
  )
})
process.on('disconnect', () => process.exit(0))
process.send?.(port)
