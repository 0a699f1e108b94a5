import java.util.Scanner;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** For each line with a writer's schema, a tab and a reader's: Avro's verdict, a tab, and its print of the writer. */
public class Judge {
    public static void main(String[] arguments) {
        for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
            String[] pair = lines.nextLine().split("\t");
            try {
                Schema writer = new Schema.Parser().parse(pair[0]), reader = new Schema.Parser().parse(pair[1]);
                System.out.println(SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType() + "\t" + writer);
            } catch (RuntimeException invalid) {
                System.out.println("INVALID\t" + invalid.toString().replace('\n', ' '));
            }
        }
    }
}
