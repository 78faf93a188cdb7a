import static org.junit.Assert.assertEquals;

import org.junit.Test;

public class TillTest {
  @Test
  public void multiplies() {
    assertEquals(6, Till.total(2, 3));
  }
}
