/** Code that all drivers share. */
final class Driver {
  interface Task {
    void run() throws Exception;
  }

  /** Runs a task and then halts, because the applications' threads would keep the JVM alive. */
  static void haltAfter(Task task) {
    try {
      task.run();
    } catch (Throwable e) {
      e.printStackTrace();
    }
    Runtime.getRuntime().halt(1);
  }
}
