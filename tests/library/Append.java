// Java on appendfs.h with nothing but the JDK: tests/system/libraries/test_library.py runs it.
//
//   java --add-modules jdk.incubator.foreign --enable-native-access=ALL-UNNAMED Append.java /a.log
//
// From Java 22 on the package is java.lang.foreign, and neither option is needed.

import static jdk.incubator.foreign.CLinker.C_INT;
import static jdk.incubator.foreign.CLinker.C_LONG;
import static jdk.incubator.foreign.CLinker.C_POINTER;

import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodType;
import java.util.Arrays;
import jdk.incubator.foreign.CLinker;
import jdk.incubator.foreign.FunctionDescriptor;
import jdk.incubator.foreign.MemoryAddress;
import jdk.incubator.foreign.MemoryLayout;
import jdk.incubator.foreign.ResourceScope;
import jdk.incubator.foreign.SymbolLookup;

class Append {
  static MethodHandle function(String name, MemoryLayout returns, MemoryLayout... takes) {
    return CLinker.getInstance().downcallHandle(
        SymbolLookup.loaderLookup().lookup("appendfs_" + name).get(),
        MethodType.methodType(type(returns), Arrays.stream(takes).map(Append::type).toList()),
        FunctionDescriptor.of(returns, takes));
  }

  static Class<?> type(MemoryLayout layout) {
    return layout == C_POINTER ? MemoryAddress.class : layout == C_INT ? int.class : long.class;
  }

  // Errors are kept per thread, so they are asked for in the same one.
  static void must(boolean succeeded) throws Throwable {
    if (succeeded) return;
    MethodHandle error = function("error", C_POINTER);
    throw new java.io.IOException(CLinker.toJavaString((MemoryAddress) error.invokeExact()));
  }

  public static void main(String[] arguments) throws Throwable {
    System.loadLibrary("appendfs");
    MethodHandle connect = function("connect", C_POINTER, C_POINTER, C_POINTER);
    MethodHandle open = function("open", C_POINTER, C_POINTER, C_POINTER, C_INT, C_INT);
    MethodHandle append = function("append", C_INT, C_POINTER, C_POINTER, C_LONG, C_POINTER);
    MethodHandle close = function("close", C_INT, C_POINTER);

    try (ResourceScope scope = ResourceScope.newConfinedScope()) {
      final MemoryAddress none = MemoryAddress.NULL;
      final MemoryAddress path = CLinker.toCString(arguments[0], scope).address();
      final int flags = 0101;  // O_WRONLY | O_CREAT
      final String line = "from Java\n";
      final MemoryAddress record = CLinker.toCString(line, scope).address();

      MemoryAddress client = (MemoryAddress) connect.invokeExact(none, none);
      must(!client.equals(none));
      MemoryAddress log = (MemoryAddress) open.invokeExact(client, path, flags, 0644);
      must(!log.equals(none));
      must((int) append.invokeExact(log, record, (long) line.length(), none) == 0);
      must((int) close.invokeExact(log) == 0);
    }
  }
}
