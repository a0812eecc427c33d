// ESM shares the CommonJS build, so that both see the same classes and the same state.
export * from './index.js'
