'use strict';

const native = require('./native.js');
const { AspenError } = require('./error.js');

const LEVELS = ['debug', 'info', 'warn', 'error', 'off'];

function levelNumber(level) {
  if (!LEVELS.includes(level)) {
    throw AspenError.local('INVALID_ARGUMENT', `log level is ${String(level)}; it is one of ${LEVELS.join(', ')}`);
  }
  return LEVELS.indexOf(level);
}

function logToStderr(level = 'info') {
  native.logToStderr(levelNumber(level));
}

function logPipe(level) {
  const fd = native.logPipe(levelNumber(level));
  if (fd < 0) throw AspenError.local('IO', "cannot open the log's pipe: the process is out of file descriptors");
  return fd;
}

module.exports = { LEVELS, logPipe, logToStderr };
