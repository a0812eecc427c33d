// Declares the types that actors send each other.

#pragma once

#include "actors/runtime/caf_internals/message_storage.hpp"

/// Use at global scope, in the file that defines the type. Unlike CAF's macro,
/// it cannot be used without message_storage.hpp.
#define QUEEN_MESSAGE(type) CAF_ALLOW_UNSAFE_MESSAGE_TYPE(type)
