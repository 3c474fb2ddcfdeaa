import type { Emit } from '../model/event.js'
import type { DrillEnvironment } from './environment.js'
import type { FaultRecorder } from './history/store.js'
import type { Measurement, MeasurementSink } from './probes/measurement.js'
import { describeDrillLoad } from './report/load.js'

/** The measurement of a whole drill. Each fault has its own recorder. */
export interface Recording {
  measurement: Measurement
  /** Recorder of the current fault. Absent between faults. */
  recorder?: FaultRecorder
  /** Highest revision that was acknowledged during the current fault. */
  acknowledged: number
}

/** Starts measuring and reports the load. Reports each problem of the load clients once. */
export const startRecording = async (
  environment: DrillEnvironment,
  emit: Emit,
  signal: AbortSignal,
): Promise<Recording> => {
  const reportedProblems = new Set<string>()
  const recording: Omit<Recording, 'measurement'> = { acknowledged: 0 }

  const sink: MeasurementSink = {
    operation: (operation) => {
      recording.recorder?.operation(operation)
      if (operation.outcome === 'ok') {
        recording.acknowledged = Math.max(recording.acknowledged, operation.revision ?? 0)
      }
    },
    watchEvent: (event) => recording.recorder?.watchEvent(event),
    problem: (text) => {
      if (reportedProblems.has(text)) return

      reportedProblems.add(text)
      emit({ type: 'note', level: 'warning', text })
    },
  }

  const measurement = await environment.measure(sink, signal)
  emit({
    type: 'note',
    level: 'info',
    text: `measuring with ${describeDrillLoad(measurement.load)}`,
  })
  return Object.assign(recording, { measurement })
}
